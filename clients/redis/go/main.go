// Writes to the primary and reads from a replica for ever, through go-redis' failover client.
package main

import (
	"context"
	"log"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

func connect(replicaOnly bool) *redis.Client {
	var addresses []string
	for _, port := range strings.Fields(os.Getenv("PORTS")) {
		addresses = append(addresses, "127.0.0.1:"+port)
	}
	return redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:       "db",
		SentinelAddrs:    addresses,
		Password:         os.Getenv("PASSWORD"),
		SentinelPassword: os.Getenv("PASSWORD"),
		ReadTimeout:      500 * time.Millisecond,
		ReplicaOnly:      replicaOnly,
	})
}

func main() {
	ctx, primary, replica := context.Background(), connect(false), connect(true)
	for {
		for _, err := range []error{primary.Incr(ctx, "go-redis").Err(), replica.Get(ctx, "go-redis").Err()} {
			if err != nil {
				log.Print(err)
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
}
