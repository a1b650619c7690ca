// Tries go-zookeeper against the servers in its argument. It talks to harness/program.py.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

const timeout = 60 * time.Second

var (
	open  = zk.WorldACL(zk.PermAll)
	input = bufio.NewReader(os.Stdin)
)

func main() {
	log.SetFlags(log.Lmicroseconds | log.Lshortfile)
	ann, bob := connect(), connect()
	nodes(ann)
	transactions(ann)
	permissions(ann, bob)
	fmt.Println("@ok nodes of all kinds, transactions and ACLs")
	failover(ann, bob)
	fmt.Println("@ok a session, its lock and its watches outlive their server and the leader")
}

func connect() *zk.Conn {
	conn, _, err := zk.Connect(strings.Split(os.Args[1], ","), 30*time.Second)
	expect(err, nil)
	catchUp(conn)
	return conn
}

// catchUp waits until the session is connected, and its server has all earlier writes.
func catchUp(conn *zk.Conn) {
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		_, err := conn.Sync("/")
		if err == nil {
			return
		}
		if time.Since(began) > timeout {
			log.Panic(err)
		}
	}
}

func request(line string) {
	fmt.Println("@" + line)
	must(input.ReadString('\n'))
}

func must[T any](value T, err error) T {
	expect(err, nil)
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func expect(err, wanted error) {
	if !errors.Is(err, wanted) {
		log.Panicf("expected the error %v, found %v", wanted, err)
	}
}

func equal[T comparable](found, wanted T) {
	if found != wanted {
		log.Panicf("expected %v, found %v", wanted, found)
	}
}

func receive[T any](channel <-chan T) T {
	select {
	case value := <-channel:
		return value
	case <-time.After(timeout):
		panic("nothing arrived")
	}
}

func nodes(conn *zk.Conn) {
	must(conn.Create("/go", []byte("one"), 0, open))
	expect(errorOf(conn.Create("/go", nil, 0, open)), zk.ErrNodeExists)
	equal(must(conn.Set("/go", []byte("two"), 0)).Version, 1)
	expect(errorOf(conn.Set("/go", nil, 0)), zk.ErrBadVersion)
	equal(must(conn.Create("/go/n-", nil, zk.FlagSequence, open)), "/go/n-0000000000")
	ephemeral := must(conn.CreateProtectedEphemeralSequential("/go/e-", nil, open))
	expect(errorOf(conn.Create(ephemeral+"/child", nil, 0, open)), zk.ErrNoChildrenForEphemerals)
	must(conn.CreateContainer("/go/container", nil, zk.FlagContainer, open))
	must(conn.CreateTTL("/go/ttl", nil, zk.FlagTTL, open, time.Hour))
	data, stat, err := conn.Get("/go")
	expect(err, nil)
	equal(string(data), "two")
	equal(stat.NumChildren, 4)
	expect(conn.Delete("/go", -1), zk.ErrNotEmpty)
	expect(conn.Delete("/missing", -1), zk.ErrNoNode)
}

func transactions(conn *zk.Conn) {
	results := must(conn.Multi(
		&zk.CreateRequest{Path: "/multi", Acl: open},
		&zk.SetDataRequest{Path: "/multi", Data: []byte("set"), Version: 0}))
	equal(results[1].Stat.Version, 1)
	results, err := conn.Multi(
		&zk.DeleteRequest{Path: "/multi", Version: -1},
		&zk.CheckVersionRequest{Path: "/go", Version: 9})
	expect(err, zk.ErrBadVersion)
	expect(results[1].Error, zk.ErrBadVersion)
	expect(conn.Delete("/multi", 1), nil)
}

func permissions(owner, other *zk.Conn) {
	expect(owner.AddAuth("digest", []byte("ann:secret")), nil)
	must(owner.Create("/private", nil, 0, zk.AuthACL(zk.PermAll)))
	acl, _, err := owner.GetACL("/private")
	expect(err, nil)
	equal(acl[0], zk.DigestACL(zk.PermAll, "ann", "secret")[0])
	expect(errorOf(other.Set("/private", nil, -1)), zk.ErrNoAuth)
}

func failover(holder, other *zk.Conn) {
	session := holder.SessionID()
	expect(zk.NewLock(holder, "/lock", open).Lock(), nil)
	for round, victim := range []string{holder.Server(), "leader"} {
		path := fmt.Sprint("/go/round", round)
		_, _, created, err := holder.ExistsW(path)
		expect(err, nil)
		_, _, changed, err := holder.GetW("/go")
		expect(err, nil)
		_, _, children, err := holder.ChildrenW("/go")
		expect(err, nil)

		request("kill " + victim)
		catchUp(other)
		must(other.Create(path, nil, 0, open))
		must(other.Set("/go", nil, -1))
		equal(receive(created).Type, zk.EventNodeCreated)
		equal(receive(changed).Type, zk.EventNodeDataChanged)
		equal(receive(children).Type, zk.EventNodeChildrenChanged)
		equal(holder.SessionID(), session)
		// The library repeats its login on a new connection.
		must(holder.Set("/private", nil, -1))
		request("restore")
	}

	locked := make(chan error, 1)
	go func() { locked <- zk.NewLock(other, "/lock", open).Lock() }()
	time.Sleep(300 * time.Millisecond)
	equal(len(locked), 0)
	holder.Close()
	expect(receive(locked), nil)
}
