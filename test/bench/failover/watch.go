package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"quorate/test/bench/testbed"
)

// watchCommand is the argument that makes the program wait for the VM's process on a node.
const watchCommand = "watch"

// watch prints the host time, in nanoseconds, at which the VM's process appears.
func watch() error {
	for ; ; time.Sleep(5 * time.Millisecond) {
		lines, err := filepath.Glob("/proc/[0-9]*/cmdline")
		if err != nil {
			return err
		}
		for _, name := range lines {
			line, err := os.ReadFile(name)
			program, args, _ := strings.Cut(string(line), "\x00")
			if err == nil && filepath.Base(program) == "qemu-system-x86_64" && strings.Contains(args, machine) {
				_, err := fmt.Println(time.Now().UnixNano())
				return err
			}
		}
	}
}

// runs returns the time at which the VM runs on a node other than the lost one.
func runs(ctx context.Context, bed *testbed.Bed, lost string) (time.Time, error) {
	self, err := os.Executable()
	if err != nil {
		return time.Time{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	type sight struct {
		at  time.Time
		err error
	}
	members := len(bed.Lab.Nodes())
	seen := make(chan sight, members)
	for _, n := range bed.Lab.Nodes() {
		if n == lost {
			continue
		}
		go func() {
			out, err := bed.Exec(ctx, n, self, watchCommand)
			ns, faulty := strconv.ParseInt(strings.TrimSpace(string(out)), 10, 64)
			seen <- sight{time.Unix(0, ns), errors.Join(err, faulty)}
		}()
	}
	first := <-seen
	cancel()
	for range members - 2 {
		<-seen
	}
	return first.at, first.err
}
