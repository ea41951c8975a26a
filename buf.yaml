version: v2
modules:
  - path: proto
lint:
  use:
    - STANDARD
    - COMMENTS
  # Vendored protos follow their own projects' rules.
  ignore:
    - proto/google
    - proto/envoy
    - proto/grpc
    - proto/etcd
    - proto/nacos
    - proto/spiffe
    - proto/xds
  rpc_allow_google_protobuf_empty_requests: false
  rpc_allow_google_protobuf_empty_responses: false
breaking:
  use:
    - FILE
  ignore:
    - proto/google
    - proto/envoy
    - proto/grpc
    - proto/etcd
    - proto/nacos
    - proto/spiffe
    - proto/xds
