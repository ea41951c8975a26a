package mesh

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	cryptorand "crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/proto"

	api "weir.dev/mesh/weirv1"
)

const (
	identityService = "/weir.v1.IdentityService/"
	// A fleet that starts at once queues at the certificate signer.
	issueTimeout = 15 * time.Second
)

// renewCertificates exchanges an identity's certificates, even expired ones, for certificates with a new key. It returns
// the result of a replica that has missed a CA rotation only if no other replica responds.
func renewCertificates(ctx context.Context, plane *ControlPlane, former *savedIdentity) (next *savedIdentity, failure *Error) {
	key, request, err := renewalRequest(former)
	if err != nil {
		return nil, &Error{"INVALID_ARGUMENT", "cannot sign with the identity's key: " + err.Error()}
	}
	first := rand.IntN(len(plane.Addresses))
	for i := range plane.attempts() {
		renewed, problem := renewAt(ctx, plane.address(first+i), former, key, request)
		if problem == nil && renewed.Generation >= former.Trust.Generation {
			return renewed, nil
		}
		if failure == nil || !failure.isRefusal() {
			failure = problem
		}
		next = cmp.Or(renewed, next)
	}
	if next != nil {
		return next, nil
	}
	return nil, failure
}

// renewalRequest generates a key, and returns it as PEM with the request that certifies it.
func renewalRequest(former *savedIdentity) (string, *api.RenewCertificatesRequest, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), cryptorand.Reader)
	if err != nil {
		return "", nil, err
	}
	// Encoding cannot fail for a P-256 key.
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	public, _ := x509.MarshalPKIXPublicKey(key.Public())
	publicKey := base64.StdEncoding.EncodeToString(public)
	digest := sha256.Sum256([]byte("weir renewal\n" + publicKey))
	signature, err := former.pair.PrivateKey.(crypto.Signer).Sign(cryptorand.Reader, digest[:], crypto.SHA256)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})), &api.RenewCertificatesRequest{
		Certificate: former.Certificates[0],
		PublicKey:   publicKey,
		Signature:   base64.StdEncoding.EncodeToString(signature),
		Receipt:     former.Trust.Receipt,
	}, err
}

func renewAt(ctx context.Context, address string, former *savedIdentity, key string, request *api.RenewCertificatesRequest) (*savedIdentity, *Error) {
	// This call sends nothing, and its response carries its own signatures. Its short timeout also skips a hung replica.
	var chain api.GetRootsResponse
	unverified := &tls.Config{ServerName: controlPlaneName, InsecureSkipVerify: true}
	if failure := callAnonymously(ctx, address, unverified, "GetRoots", &api.GetRootsRequest{}, &chain, callTimeout); failure != nil {
		return nil, failure
	}
	var response api.RenewCertificatesResponse
	verified := replicaTLS(former.Trust.Roots + successorsOf(former.Trust.Pin, chain.Roots))
	if failure := callAnonymously(ctx, address, verified, "RenewCertificates", request, &response, issueTimeout); failure != nil {
		return nil, failure
	}
	changes := map[string]any{
		"key":          key,
		"certificates": response.Certificates,
		"generation":   response.Trust.GetGeneration(),
		"issuedAtMs":   time.Now().UnixMilli(),
		"trust":        mergeTrust(former, response.Trust),
	}
	next, err := former.with(changes)
	if err != nil {
		return nil, &Error{"PROTOCOL_VIOLATION", address + " sent an unusable certificate: " + err.Error()}
	}
	if next.isExpired() {
		return nil, &Error{"NOT_SYNCED", address + " sent an expired certificate; compare the clocks"}
	}
	return next, nil
}

func callAnonymously(ctx context.Context, address string, config *tls.Config, method string, request, response proto.Message, timeout time.Duration) *Error {
	client, err := dial(address, credentials.NewTLS(config))
	if err != nil {
		return errorAt(address, err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := client.Invoke(ctx, identityService+method, request, response); err != nil {
		return errorAt(address, err)
	}
	return nil
}

// successorsOf returns the last two trust anchors, provided that each root since the pinned one has signed the next.
func successorsOf(pin string, roots []*api.RootLink) (anchors string) {
	pinned := slices.IndexFunc(roots, func(root *api.RootLink) bool { return pinOf(root) == pin })
	for i := pinned + 1; pinned >= 0 && i < len(roots); i++ {
		if !hasSigned(roots[i-1], roots[i]) {
			return ""
		}
		anchors = "\n" + roots[i-1].Anchor + "\n" + roots[i].Anchor
	}
	return anchors
}

func pinOf(root *api.RootLink) string {
	digest := sha256.Sum256([]byte(root.Cert + root.Anchor))
	return base64.RawURLEncoding.EncodeToString(digest[:])
}

func hasSigned(root, successor *api.RootLink) bool {
	block, _ := pem.Decode([]byte(root.Cert))
	signature, err := base64.StdEncoding.DecodeString(successor.Succession)
	if block == nil || err != nil {
		return false
	}
	signer, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return false
	}
	algorithm := x509.ECDSAWithSHA256
	if signer.PublicKeyAlgorithm == x509.RSA {
		algorithm = x509.SHA256WithRSA
	}
	return signer.CheckSignature(algorithm, []byte("weir succession\n"+pinOf(successor)), signature) == nil
}
