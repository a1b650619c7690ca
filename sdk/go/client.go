package quorate

import (
	"fmt"
	"log/slog"

	"quorate.dev/sdk/go/internal/rpc"
)

// ClientOptions says how to reach a cluster. The zero value reaches `quorate dev`.
type ClientOptions struct {
	// Endpoints lists servers as HOST:PORT, http://HOST:PORT or https://HOST:PORT. The default is
	// $QUORATE_ENDPOINTS, or else 127.0.0.1:2379.
	Endpoints []string
	// CAFile is the PEM certificate that verifies the servers. It turns TLS on. Without it,
	// https:// uses the system's roots.
	CAFile string
	// CertFile and KeyFile are the client's certificate and key, in PEM. They turn TLS on. All
	// files are read again for each connection.
	CertFile, KeyFile string
	// User and Password log in.
	User, Password string
	// ClusterIdentity refuses all clusters but the one for which `quorate status` shows it. By
	// default the client stays with the cluster that most endpoints belong to at first.
	ClusterIdentity string
	// Logger is [slog.Default] by default.
	Logger *slog.Logger
}

// Client reaches one cluster. It is safe for concurrent use.
type Client rpc.Client

// Error is a refusal by the servers; find it with [errors.AsType]. Its field Code is one of the
// stable codes in service.proto, such as "permission-denied", and its field Message is for people.
type Error = rpc.Error

// NewClient checks the options. The client connects when it is used.
func NewClient(options ClientOptions) (*Client, error) {
	client, err := rpc.NewClient(rpc.Options(options))
	if err != nil {
		return nil, fmt.Errorf("quorate: %w", err)
	}
	return (*Client)(client), nil
}

// Close frees the client's connections. Close its nodes and routers first.
func (c *Client) Close() {
	c.rpc().Close()
}

func (c *Client) rpc() *rpc.Client {
	return (*rpc.Client)(c)
}
