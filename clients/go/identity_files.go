package mesh

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	identityFile = "identity"
	// The control plane dates certificates back by this much, to allow for clock differences.
	backdating = 10 * time.Minute
	// Limits the rewriting of the PEM files while other processes keep replacing the identity.
	maxExports = 3
)

// savedIdentity is an immutable version of an identity directory. src/identity/member/identity-folder.ts defines the format.
type savedIdentity struct {
	Key          string   `json:"key"`
	Certificates []string `json:"certificates"`
	Generation   uint32   `json:"generation"`
	IssuedAtMs   float64  `json:"issuedAtMs"`
	Trust        struct {
		Version    uint64 `json:"version"`
		Roots      string `json:"roots"`
		Pin        string `json:"pin"`
		Generation uint32 `json:"generation"`
		Receipt    string `json:"receipt"`
	} `json:"trust"`

	// body also has the fields that only other programs use.
	body []byte
	pair tls.Certificate
	// whyUnwritable is set if only the PEM files were usable. A file of a later release must not be overwritten.
	whyUnwritable error
}

func parseIdentity(body []byte) (*savedIdentity, error) {
	saved := &savedIdentity{body: body}
	err := json.Unmarshal(body, saved)
	if err != nil {
		return nil, err
	}
	if len(saved.Certificates) == 0 || !x509.NewCertPool().AppendCertsFromPEM([]byte(saved.Trust.Roots)) {
		return nil, errors.New("the identity lacks its certificate or its CA")
	}
	if saved.pair, err = tls.X509KeyPair([]byte(saved.Certificates[0]), []byte(saved.Key)); err != nil {
		return nil, err
	}
	// X509KeyPair leaves this field empty under some GODEBUG settings.
	saved.pair.Leaf, err = x509.ParseCertificate(saved.pair.Certificate[0])
	return saved, err
}

// namespace returns the namespace of the identity's services, or "" if it has none or several.
// src/shared/core/own-namespace.ts defines the rule.
func (s *savedIdentity) namespace() string {
	found := ""
	for _, text := range s.Certificates {
		block, _ := pem.Decode([]byte(text))
		if block == nil {
			continue
		}
		leaf, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			continue
		}
		for _, id := range leaf.URIs {
			rest, isService := strings.CutPrefix(id.Path, "/ns/")
			if id.Scheme != "spiffe" || !isService {
				continue
			}
			namespace, _, _ := strings.Cut(rest, "/")
			if found != "" && found != namespace {
				return ""
			}
			found = namespace
		}
	}
	return found
}

// with returns a copy in which some top-level fields are replaced.
func (s *savedIdentity) with(changes map[string]any) (*savedIdentity, error) {
	var fields map[string]json.RawMessage
	err := json.Unmarshal(s.body, &fields)
	if err != nil {
		return nil, err
	}
	for name, value := range changes {
		if fields[name], err = json.Marshal(value); err != nil {
			return nil, err
		}
	}
	body, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	next, err := parseIdentity(body)
	if err == nil {
		next.whyUnwritable = s.whyUnwritable
	}
	return next, err
}

func (s *savedIdentity) issuedAt() time.Time {
	if s.IssuedAtMs == 0 {
		return s.pair.Leaf.NotBefore.Add(backdating)
	}
	return time.UnixMilli(int64(s.IssuedAtMs))
}

func (s *savedIdentity) lifetime() time.Duration {
	return max(time.Second, s.pair.Leaf.NotAfter.Sub(s.issuedAt()))
}

func (s *savedIdentity) isExpired() bool {
	return time.Now().After(s.pair.Leaf.NotAfter)
}

// readIdentity prefers the identity file, because a writer cannot replace key.pem and cert.pem at the same moment.
func readIdentity(directory string) (*savedIdentity, error) {
	saved, problem := readIdentityFile(directory)
	if problem == nil {
		return saved, nil
	}
	var texts []string
	for _, name := range []string{"ca.pem", "key.pem", "cert.pem"} {
		content, err := os.ReadFile(filepath.Join(directory, name))
		if err != nil {
			return nil, fmt.Errorf("%w, and %w", problem, err)
		}
		texts = append(texts, string(content))
	}
	empty := savedIdentity{body: []byte("{}"), whyUnwritable: problem}
	return empty.with(map[string]any{"trust": map[string]any{"roots": texts[0]}, "key": texts[1], "certificates": texts[2:]})
}

func readIdentityFile(directory string) (*savedIdentity, error) {
	path := filepath.Join(directory, identityFile)
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	_, body, _ := bytes.Cut(content, []byte("\n"))
	if string(content) != checksummed(body) {
		return nil, fmt.Errorf("%s is damaged, or has the format of a later release", path)
	}
	return parseIdentity(body)
}

func checksummed(body []byte) string {
	return fmt.Sprintf("weir-identity 1 %x %016d\n%s", sha256.Sum256(body), len(body), body)
}

func writeIdentity(directory string, saved *savedIdentity) error {
	if saved.whyUnwritable != nil {
		return saved.whyUnwritable
	}
	if err := replaceFile(filepath.Join(directory, identityFile), checksummed(saved.body)); err != nil {
		return err
	}
	for range maxExports {
		for _, file := range [][2]string{{"ca.pem", saved.Trust.Roots}, {"key.pem", saved.Key}, {"cert.pem", saved.Certificates[0]}} {
			if err := replaceFile(filepath.Join(directory, file[0]), file[1]); err != nil {
				return err
			}
		}
		// Writers take no lock, so two of them could leave the key of one beside the certificate of the other.
		latest, err := readIdentityFile(directory)
		if err != nil || latest.Key == saved.Key {
			return err
		}
		saved = latest
	}
	return nil
}

// replaceFile replaces a file atomically, and keeps its owner and mode.
func replaceFile(path, content string) error {
	file, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.tmp")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	_, err = file.WriteString(content)
	if err = errors.Join(err, inheritAccess(file, path), file.Sync(), file.Close()); err != nil {
		return err
	}
	return os.Rename(file.Name(), path)
}
