package testbed

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"hawser/proto/support/ticks"
)

// mountScript mounts a file system on its argument, and keeps its namespace alive until the input ends. A
// node refuses an upgrade if less than a tenth of a disk of this size is free.
const mountScript = `mount -t tmpfs -o size=256m,mode=700 tmpfs "$0" && echo mounted && exec cat`

// Disk is a small file system in memory. It is mounted in the private namespace of a child process, so it
// needs no privileges and disappears with this process.
type Disk struct {
	Path   string // the root directory, as other processes reach it
	holder *Process
}

// NewDisk creates dir and mounts a Disk on it. It fails unless the system is Linux with user namespaces
// and the program unshare.
func NewDisk(dir string) (*Disk, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	log := NewTail(nil)
	holder, err := Start(exec.Command("unshare", "--user", "--map-root-user", "--mount", "sh", "-c", mountScript, dir), log)
	if err != nil {
		return nil, fmt.Errorf("cannot mount a file system: %w", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), StepTimeout)
	defer cancel()
	_ = ticks.Await(ctx, 10*time.Millisecond, func() bool { return log.LastLine() == "mounted" || !holder.Running() }) // the log has the result
	d := &Disk{Path: filepath.Join("/proc", strconv.Itoa(holder.Pid()), "root", dir), holder: holder}
	if _, err = os.Stat(d.Path); log.LastLine() != "mounted" {
		err = errors.New(log.LastLine())
	}
	if err != nil {
		d.Close()
		return nil, fmt.Errorf("cannot mount a file system: %w", err)
	}
	return d, nil
}

// Fill takes all free space, as another program's log file would. It calls during, and meanwhile also takes
// any space that becomes free. It releases the space before it returns.
func (d *Disk) Fill(ctx context.Context, during func() error) error {
	filler, err := os.Create(filepath.Join(d.Path, "filler"))
	if err != nil {
		return err
	}
	defer os.Remove(filler.Name())
	defer filler.Close()
	block := make([]byte, 1<<20)
	fill := func() (err error) {
		for err == nil {
			_, err = filler.Write(block)
		}
		return err
	}
	if err := fill(); !errors.Is(err, syscall.ENOSPC) {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for ticks.Sleep(ctx, 10*time.Millisecond) {
			_ = fill() // the disk is full again
		}
	}()
	err = during()
	stop()
	<-stopped
	return err
}

// Close discards the file system.
func (d *Disk) Close() { d.holder.Kill() }
