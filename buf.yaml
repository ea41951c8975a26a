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
  # Regions use the messages of the Watch protocol under a second method.
  ignore_only:
    RPC_REQUEST_RESPONSE_UNIQUE:
      - proto/weir/v1/discovery.proto
      - proto/weir/v1/region_link.proto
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
