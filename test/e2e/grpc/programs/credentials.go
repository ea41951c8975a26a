package main

import (
	"context"
	"os"

	"github.com/spiffe/go-spiffe/v2/spiffeid"
	"github.com/spiffe/go-spiffe/v2/spiffetls/tlsconfig"
	"github.com/spiffe/go-spiffe/v2/workloadapi"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/credentials/xds"
)

// transportCredentials follows xDS with XDS_CREDENTIALS. With SERVER_ID, go-spiffe takes
// its certificates from SPIFFE_ENDPOINT_SOCKET and accepts that server only.
func transportCredentials() (credentials.TransportCredentials, error) {
	if os.Getenv("XDS_CREDENTIALS") != "" {
		return xds.NewClientCredentials(xds.ClientOptions{FallbackCreds: insecure.NewCredentials()})
	}
	if os.Getenv("SERVER_ID") == "" {
		return insecure.NewCredentials(), nil
	}
	server, err := spiffeid.FromString(os.Getenv("SERVER_ID"))
	if err != nil {
		return nil, err
	}
	source, err := workloadapi.NewX509Source(context.Background())
	if err != nil {
		return nil, err
	}
	return credentials.NewTLS(tlsconfig.MTLSClientConfig(source, source, tlsconfig.AuthorizeID(server))), nil
}
