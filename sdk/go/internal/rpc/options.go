package rpc

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// Options has the fields of quorate.ClientOptions, which documents them.
type Options struct {
	Endpoints         []string
	CAFile            string
	CertFile, KeyFile string
	User, Password    string
	ClusterIdentity   string
	Logger            *slog.Logger
}

type endpoint struct {
	address string
	tls     bool
}

func (o *Options) validate() error {
	if (o.CertFile == "") != (o.KeyFile == "") {
		return errors.New("a client certificate needs both CertFile and KeyFile")
	}
	if o.User == "" && o.Password != "" {
		return errors.New("a Password needs a User")
	}
	identity, err := hex.DecodeString(o.ClusterIdentity)
	if o.ClusterIdentity != "" && (err != nil || len(identity) != 16) {
		return fmt.Errorf("ClusterIdentity %q is not 32 hex digits: copy it from `quorate status`",
			o.ClusterIdentity)
	}
	_, err = o.credentials(true)
	return err
}

func (o *Options) endpoints() ([]endpoint, error) {
	texts := o.Endpoints
	if len(texts) == 0 {
		texts = strings.Split(cmp.Or(os.Getenv("QUORATE_ENDPOINTS"), "127.0.0.1:2379"), ",")
	}
	hasFiles := o.CAFile != "" || o.CertFile != ""
	var endpoints []endpoint
	for _, text := range texts {
		address, plain := strings.CutPrefix(strings.TrimSpace(text), "http://")
		address, secure := strings.CutPrefix(strings.TrimSuffix(address, "/"), "https://")
		host, port, _ := net.SplitHostPort(address)
		if _, err := strconv.ParseUint(port, 10, 16); err != nil || host == "" {
			return nil, fmt.Errorf(
				"endpoint %q is not HOST:PORT, http://HOST:PORT or https://HOST:PORT", text)
		}
		if plain && hasFiles {
			return nil, fmt.Errorf(
				"endpoint %q is plaintext, but certificates are given: write https://", text)
		}
		endpoints = append(endpoints, endpoint{address, secure || hasFiles})
	}
	return endpoints, nil
}

// credentials reads the files anew, so that a new connection uses renewed certificates.
func (o *Options) credentials(useTLS bool) (credentials.TransportCredentials, error) {
	if !useTLS {
		return insecure.NewCredentials(), nil
	}
	var config tls.Config
	if o.CAFile != "" {
		authority, err := os.ReadFile(o.CAFile)
		if err != nil {
			return nil, fmt.Errorf("reading CAFile: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(authority) {
			return nil, fmt.Errorf("CAFile %s has no PEM certificate", o.CAFile)
		}
	}
	if o.CertFile != "" {
		certificate, err := tls.LoadX509KeyPair(o.CertFile, o.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("reading CertFile and KeyFile: %w", err)
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return credentials.NewTLS(&config), nil
}
