//go:build unix

package quorate_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	quorate "quorate.dev/sdk/go"
	"quorate.dev/sdk/go/internal/testcluster"
)

type certificate struct {
	template          *x509.Certificate
	key               *ecdsa.PrivateKey
	certFile, keyFile string
}

// issue makes a certificate for loopback. Without an issuer, it makes an authority.
func issue(t *testing.T, name string, issuer *certificate) *certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: issuer == nil, BasicConstraintsValid: true,
	}
	made := &certificate{template: template, key: key}
	if issuer == nil {
		issuer = made
	}
	write := func(kind string, der []byte, err error) string {
		must(t, err)
		path := filepath.Join(t.TempDir(), name+".pem")
		must(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600))
		return path
	}
	der, err := x509.CreateCertificate(rand.Reader, template,
		issuer.template, key.Public(), issuer.key)
	made.certFile = write("CERTIFICATE", der, err)
	der, err = x509.MarshalPKCS8PrivateKey(key)
	made.keyFile = write("PRIVATE KEY", der, err)
	return made
}

func TestTLSWithAClientCertificate(t *testing.T) {
	t.Parallel()
	authority := issue(t, "authority", nil)
	server, user := issue(t, "server", authority), issue(t, "service", authority)
	cluster := testcluster.Start(t, 1, "--client-tls-ca", authority.certFile,
		"--client-tls-cert", server.certFile, "--client-tls-key", server.keyFile)
	options := quorate.ClientOptions{
		Endpoints: []string{"https://" + cluster.Endpoints[0]},
		CAFile:    authority.certFile, CertFile: user.certFile, KeyFile: user.keyFile,
	}
	lead(t, newNode(t, newClient(t, options), quorate.NodeOptions{}), "g").nextRun()

	options.CAFile = issue(t, "stranger", nil).certFile
	warnings := make(lineWriter, 16)
	options.Logger = slog.New(slog.NewTextHandler(warnings, nil))
	newNode(t, newClient(t, options), quorate.NodeOptions{})
	if warning := receive(t, warnings); !strings.Contains(warning, "unknown authority") {
		t.Errorf("the log does not say why: %s", warning)
	}
}

type lineWriter chan string

func (w lineWriter) Write(line []byte) (int, error) {
	w <- string(line)
	return len(line), nil
}

func TestLoginAndRoles(t *testing.T) {
	cluster, anonymous := setUp(t)
	login := func(user, password string) *quorate.Node {
		options := quorate.ClientOptions{
			Endpoints: cluster.Endpoints, User: user, Password: password,
		}
		return newNode(t, newClient(t, options), quorate.NodeOptions{})
	}
	for _, user := range []string{"admin", "service", "viewer"} {
		cluster.RunWithInput("secret\n", "access", "add-user", user)
	}
	cluster.Run("access", "grant", "admin", "admin")
	cluster.Run("access", "grant", "viewer", "viewer")
	cluster.Run("access", "grant", "service", "node", "team/")
	cluster.Run("access", "grant", "service", "operator", "team/own/")
	cluster.Run("group", "create", "foreign")
	early := login("service", "secret")
	lead(t, early, "team/before").nextRun()
	cluster.ClientFlags = []string{"--user", "admin", "--password", "secret"}
	cluster.Run("access", "enable")
	lead(t, early, "team/own/after").nextRun()

	// Refusals leave the other campaigns of their batch alone.
	node := login("service", "secret")
	allowed, foreign := lead(t, node, "team/own/g"), lead(t, node, "foreign")
	missing := lead(t, node, "team/missing")
	wantCode(t, foreign.awaitResult(), "permission-denied")
	wantCode(t, missing.awaitResult(), "permission-denied")
	allowed.nextRun()

	// A new password ends the user's tokens.
	cluster.RunWithInput("secret\n", "access", "set-password", "service")
	lead(t, node, "team/own/renewed").nextRun()

	wantCode(t, lead(t, login("service", "wrong"), "team/g").awaitResult(), "invalid")

	// A node with an outdated password ends, so that its process can restart with the new one.
	cluster.Run("group", "create", "team/rotated")
	outdated := lead(t, login("service", "secret"), "team/rotated")
	first := outdated.nextRun()
	cluster.RunWithInput("renewed\n", "access", "set-password", "service")
	cluster.Kill(0)
	cluster.Restart(0)
	first.awaitCause(quorate.ErrLost)
	first.returns <- nil
	wantCode(t, outdated.awaitResult(), "invalid")
	wantCode(t, lead(t, login("viewer", "secret"), "team/g").awaitResult(), "permission-denied")
	nobody := newNode(t, anonymous, quorate.NodeOptions{})
	wantCode(t, lead(t, nobody, "team/g").awaitResult(), "permission-denied")
}
