package session

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	pb "quorate.dev/sdk/go/quoratev1"
)

const (
	ttlDefault   = 5 * time.Second
	ttlMin       = 100 * time.Millisecond
	ttlMax       = 24 * time.Hour
	nameBytesMax = 512
	specBytesMax = 64 << 10
)

// Options describes the sessions of a node. Make it with [NewOptions].
type Options struct {
	Node *pb.NodeSpec
	TTL  time.Duration
	// Healthy is asked before each keep-alive. While it is false or blocks, none is sent.
	Healthy func() bool
}

// NewOptions fills in the defaults of all arguments, and checks them.
func NewOptions(
	name string, labels map[string]string, ttl time.Duration, healthy func() bool,
) (Options, error) {
	node := &pb.NodeSpec{Name: name, Labels: map[string]string{}, Weight: 1}
	maps.Copy(node.Labels, labels)
	if name == "" {
		host, _ := os.Hostname()
		node.Name = cmp.Or(host, "node") + "-" + strings.ToLower(rand.Text()[:8])
		node.Labels["quorate.ephemeral"] = "true"
	}
	if healthy == nil {
		healthy = func() bool { return true }
	}
	options := Options{Node: node, TTL: cmp.Or(ttl, ttlDefault), Healthy: healthy}
	if options.TTL < ttlMin || options.TTL > ttlMax {
		return options, fmt.Errorf("TTL is %v, but must be from %v to %v", ttl, ttlMin, ttlMax)
	}
	return options, cmp.Or(CheckName("node", node.Name), CheckSize("Labels", node))
}

// CheckName checks the name of a node, group or set. A bad one would fail its whole batch.
func CheckName(what, name string) error {
	isText := utf8.ValidString(name) && !strings.ContainsFunc(name, unicode.IsControl)
	if name == "" || len(name) > nameBytesMax || !isText {
		return fmt.Errorf(
			"the %s name %q must be 1 to %d bytes of UTF-8 without control characters",
			what, name, nameBytesMax)
	}
	return nil
}

// CheckSize checks that a spec or a configuration can be sent.
func CheckSize(what string, message proto.Message) error {
	encoded, err := proto.Marshal(message)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	if len(encoded) > specBytesMax {
		return fmt.Errorf("%s take %d bytes: shorten them to %d", what, len(encoded), specBytesMax)
	}
	return nil
}
