//go:build unix

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"quorate.dev/sdk/go/replica"
)

// disk is a node's directory: one log for each copy, named by the shard's number and id.
type disk struct {
	// directory is locked, which keeps a second process out.
	directory *os.File
}

var _ replica.SlotMover[*shardLog] = disk{}

func openDisk(path string) (disk, error) {
	if err := os.MkdirAll(path, 0o750); err != nil {
		return disk{}, err
	}
	directory, err := os.Open(path)
	if err != nil {
		return disk{}, err
	}
	if err := syscall.Flock(int(directory.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		err = fmt.Errorf("lock %s, which another node may be using: %w", path, err)
		return disk{}, errors.Join(err, directory.Close())
	}
	return disk{directory}, nil
}

func (d disk) path(shard replica.Shard) string {
	number := strings.TrimPrefix(shard.Name, set+"/")
	return filepath.Join(d.directory.Name(), fmt.Sprintf("%s-%016x.log", number, shard.ID))
}

func (d disk) List() ([]replica.Shard, error) {
	files, err := os.ReadDir(d.directory.Name())
	var shards []replica.Shard
	for _, file := range files {
		name, isLog := strings.CutSuffix(file.Name(), ".log")
		number, hex, _ := strings.Cut(name, "-")
		if id, err := strconv.ParseUint(hex, 16, 64); isLog && err == nil {
			shards = append(shards, replica.Shard{Name: set + "/" + number, ID: id})
		}
	}
	return shards, err
}

func (d disk) Open(shard replica.Shard) (*shardLog, error) {
	log, err := openLog(d.path(shard))
	if err != nil {
		return nil, fmt.Errorf("%s: %w; if it is damaged, move it away to load it anew",
			d.path(shard), err)
	}
	return log, nil
}

func (d disk) Delete(shard replica.Shard) error {
	for _, path := range []string{d.path(shard), confirmedPath(d.path(shard))} {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		// A log must not return without the file beside it.
		if err := d.directory.Sync(); err != nil {
			return err
		}
	}
	return nil
}

func (disk) MoveSlots(slots replica.Slots, from, to *shardLog) error {
	return to.takeSlots(slots, from)
}

// replaceFile writes a file durably, as a whole or not at all.
func replaceFile(path string, text []byte) error {
	file, err := os.Create(path + ".new")
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := os.Rename(file.Name(), path); err != nil {
		return err
	}
	directory, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(directory.Sync(), directory.Close())
}
