package quorate

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	pb "quorate.dev/sdk/go/quoratev1"
)

func TestSlotOf(t *testing.T) {
	slots := map[string]uint32{"": 62762, "a": 704, "user/1": 39540, "größe": 48784}
	for key, want := range slots {
		if got := SlotOf([]byte(key)); got != want {
			t.Errorf("the slot of %q is %d, want %d", key, got, want)
		}
	}
}

func TestRoutesReplaceAllThatTheyOverlap(t *testing.T) {
	var routes []Route
	for _, step := range []struct {
		from, to uint32
		want     string
	}{
		{20, 30, "20-30 "},
		{0, 10, "0-10 20-30 "},
		{10, 20, "0-10 10-20 20-30 "},
		{10, 15, "0-10 10-15 20-30 "},
		{5, 25, "5-25 "},
	} {
		routes = merge(routes, []*pb.Route{{Slots: &pb.Slots{From: step.from, To: step.to}}})
		got := ""
		for _, route := range routes {
			got += fmt.Sprintf("%d-%d ", route.From, route.To)
		}
		if got != step.want {
			t.Fatalf("got %q, want %q", got, step.want)
		}
	}
}

func TestFenceRefusesOlderTokens(t *testing.T) {
	fence := Fence{Highest: 7}
	if err := errors.Join(fence.Admit(7), fence.Admit(9)); err != nil {
		t.Error(err)
	}
	if err := fence.Admit(8); !errors.Is(err, ErrStaleToken) || fence.Highest != 9 {
		t.Errorf("got %v, and %+v", err, fence)
	}
}

func TestBadOptionsFailAtOnce(t *testing.T) {
	// The campaign's options are checked after the node has begun to connect.
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	t.Setenv("QUORATE_ENDPOINTS", silent.Addr().String())
	check := func(options Options, group, want string) {
		err := Lead(t.Context(), options, group,
			func(context.Context, *Leadership) error { return nil })
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	check(Options{}, "", "group name")
	check(Options{}, "a\nb", "control characters")
	for want, options := range map[string]Options{
		"is not HOST:PORT":   {Endpoints: []string{"localhost"}},
		"reading CAFile":     {CAFile: t.TempDir()},
		"both CertFile":      {KeyFile: "key.pem"},
		"needs a User":       {Password: "secret"},
		"32 hex digits":      {ClusterIdentity: "abc"},
		"must be from 100ms": {TTL: time.Millisecond},
		"node name":          {Name: strings.Repeat("n", 513)},
		"invalid UTF-8":      {Labels: map[string]string{"zone": "\xff"}},
		"shorten them":       {Advertise: []string{strings.Repeat("a", 1<<16)}},
	} {
		check(options, "g", want)
	}
}
