// Writes to the primary and reads from a replica for ever, through go-redis, rueidis or valkey-go.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/valkey-io/valkey-go"
)

const timeout = 500 * time.Millisecond

var password = os.Getenv("PASSWORD")

// command sends a command with one key.
type command func(ctx context.Context, name, key string) error

func sentinels() []string {
	var addresses []string
	for _, port := range strings.Fields(os.Getenv("PORTS")) {
		addresses = append(addresses, "127.0.0.1:"+port)
	}
	return addresses
}

func connectGoRedis(replicaOnly bool) (command, error) {
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:       "db",
		SentinelAddrs:    sentinels(),
		Password:         password,
		SentinelPassword: password,
		ReadTimeout:      timeout,
		ReplicaOnly:      replicaOnly,
	})
	return func(ctx context.Context, name, key string) error {
		return client.Do(ctx, name, key).Err()
	}, nil
}

func connectRueidis(replicaOnly bool) (command, error) {
	client, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: sentinels(),
		Password:    password,
		Sentinel:    rueidis.SentinelOption{MasterSet: "db", Password: password},
		ReplicaOnly: replicaOnly,
	})
	return func(ctx context.Context, name, key string) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return client.Do(ctx, client.B().Arbitrary(name).Keys(key).Build()).Error()
	}, err
}

func connectValkey(replicaOnly bool) (command, error) {
	client, err := valkey.NewClient(valkey.ClientOption{
		InitAddress: sentinels(),
		Password:    password,
		Sentinel:    valkey.SentinelOption{MasterSet: "db", Password: password},
		ReplicaOnly: replicaOnly,
	})
	return func(ctx context.Context, name, key string) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return client.Do(ctx, client.B().Arbitrary(name).Keys(key).Build()).Error()
	}, err
}

func main() {
	library := os.Args[1]
	connect := map[string]func(bool) (command, error){
		"go-redis":  connectGoRedis,
		"rueidis":   connectRueidis,
		"valkey-go": connectValkey,
	}[library]
	primary, primaryErr := connect(false)
	replica, replicaErr := connect(true)
	if err := errors.Join(primaryErr, replicaErr); err != nil {
		log.Fatal(err)
	}
	for ctx := context.Background(); ; time.Sleep(50 * time.Millisecond) {
		if err := errors.Join(primary(ctx, "INCR", library), replica(ctx, "GET", library)); err != nil {
			log.Print(err)
		}
	}
}
