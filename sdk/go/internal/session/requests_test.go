package session

import (
	"fmt"
	"testing"
)

func TestBatchesKeepTheOrderWithinAGroup(t *testing.T) {
	var queue requests
	queue.add(contendRequest, item{group: "sent"})
	queue.first()
	for _, group := range []string{"a", "b"} {
		queue.add(withdrawRequest, item{group: group})
		queue.add(reportRequest, item{group: group})
	}
	queue.add(contendRequest, item{group: "a"})
	queue.add(withdrawRequest, item{group: "a"})
	queue.add(contendRequest, item{group: "c"})
	queue.add(contendRequest, item{group: "large", size: batchBytesMax + 1})

	got := ""
	for _, batch := range queue.queue {
		got += [...]string{" contend", " withdraw", " report"}[batch.kind]
		for _, item := range batch.items {
			got += fmt.Sprint(":", item.group)
		}
	}
	want := " contend:sent withdraw:a:b report:a:b contend:a:c withdraw:a contend:large"
	if got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
}
