//go:build unix

package main

import (
	"bufio"
	"cmp"
	"encoding/json/v2"
	"io"
	"net"
	"time"

	"quorate.dev/sdk/go/replica"
)

// Nodes and clients exchange JSON lines over TCP, one answer for each request.

const (
	requestMaxBytes = 1 << 20
	// A batch ends with the entry that passes batchBytes, so that it arrives in time.
	batchBytes     = 256 << 10
	answerMaxBytes = 2 * (batchBytes + requestMaxBytes)
	// answerTimeout is how long a request waits for its answer.
	answerTimeout = 3 * time.Second
)

// request has one of its fields.
type request struct {
	Put  *pair `json:"put,omitzero"`
	Get  *get  `json:"get,omitzero"`
	Pull *pull `json:"pull,omitzero"`
}

type get struct {
	Key string `json:"key"`
}

// pull says that a follower has everything up to Last on its disk, and wants more.
type pull struct {
	Shard    replica.Shard    `json:"shard"`
	Follower replica.Member   `json:"follower"`
	Last     replica.Position `json:"last"`
}

// The answers that are plain strings.
const (
	// The write is on enough disks.
	done = "done"
	// Another node leads, or nobody does.
	elsewhere = "elsewhere"
	// The write may be lost, or not.
	unknown = "unknown"
)

// value answers a get.
type value struct {
	Value *string `json:"value"`
}

// batch answers a pull.
type batch struct {
	Leader  replica.Position `json:"leader"`
	Entries []entry          `json:"entries,omitempty"`
	// Back is set if the follower has entries after it that the leader lacks.
	Back *replica.Position `json:"back,omitzero"`
}

// line is one end of a connection.
type line struct {
	net.Conn
	lines *bufio.Scanner
}

func newLine(conn net.Conn, maxBytes int) line {
	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, maxBytes)
	return line{conn, lines}
}

func (l line) receive(message any) error {
	if !l.lines.Scan() {
		return cmp.Or(l.lines.Err(), io.EOF)
	}
	return json.Unmarshal(l.lines.Bytes(), message)
}

func (l line) send(message any) error {
	text, err := json.Marshal(message)
	if err == nil {
		_, err = l.Write(append(text, '\n'))
	}
	return err
}

func (l line) ask(request request, answer any) error {
	if err := l.SetDeadline(time.Now().Add(answerTimeout)); err != nil {
		return err
	}
	if err := l.send(request); err != nil {
		return err
	}
	return l.receive(answer)
}
