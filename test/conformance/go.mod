module conformance

go 1.26.0

tool (
	connectrpc.com/conformance/cmd/connectconformance
	connectrpc.com/conformance/cmd/referenceclient
	connectrpc.com/conformance/cmd/referenceserver
	github.com/summerwind/h2spec/cmd/h2spec
	google.golang.org/grpc/interop/client
	google.golang.org/grpc/interop/server
)

require (
	connectrpc.com/conformance v1.0.7
	github.com/summerwind/h2spec v2.2.1+incompatible
	google.golang.org/grpc v1.86.0
)
