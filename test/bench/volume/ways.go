package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/mounts/mounttable"
)

// way is one method of accessing the data.
type way struct {
	name  string
	do    func(ctx context.Context, l load, each time.Duration) sample
	files int // that fio loads at once
	// begins is the CPU time that the program which makes the load needs to start.
	begins time.Duration
	// prepare may be nil. Otherwise it is called before each measurement, and returns begins.
	prepare func(ctx context.Context, l load) time.Duration
	// node serves the method's requests. It is nil if its CPU time is not reported.
	node *process
}

var errNot = errors.New("not measured")

// mounted is an access method that runs the workload on several files concurrently.
func mounted(name string, grows bool, dirs ...string) way {
	return way{name: name, files: len(dirs), do: func(ctx context.Context, l load, each time.Duration) (sum sample) {
		if l.Grow && !grows {
			return sample{err: errNot}
		}
		samples := make([]sample, len(dirs))
		var running sync.WaitGroup
		for i, dir := range dirs {
			running.Go(func() {
				path := file(dir, i)
				if l.Grow {
					path += "-new"
					defer func() { samples[i].err = errors.Join(samples[i].err, os.Remove(path)) }()
				}
				samples[i] = fio(ctx, l, path, each)
			})
		}
		running.Wait()
		for _, s := range samples {
			sum.rate = sum.rate + s.rate
			sum.bytes = sum.bytes + s.bytes
			sum.err = errors.Join(sum.err, s.err)
		}
		return sum
	}}
}

// file returns the path of the file that the given node uses for its workload.
func file(dir string, node int) string { return filepath.Join(dir, "disk"+strconv.Itoa(node)) }

// fill writes files, so that each of their blocks has been written once.
func fill(paths ...string) error {
	p := make([]byte, 1<<20)
	for _, path := range paths {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
		for at := int64(0); at < fileSize && err == nil; at += int64(len(p)) {
			_, err = f.Write(p)
		}
		if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// process is a node.
type process struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

// thisProgram is the path of the benchmark, which is the first process of its PID namespace.
const thisProgram = "/proc/1/exe"

// startNode starts a build of this program as a node, at the priority of noded, and waits until it is ready.
func startNode(program string, args ...string) (*process, error) {
	cmd := exec.Command("nice", append([]string{"-n", "-20", program, roleNode}, args...)...)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &process{cmd, in, bufio.NewReader(out)}
	if line, err := p.out.ReadString('\n'); err != nil || line != "ready\n" {
		return nil, errors.Join(fmt.Errorf("node %v did not start: %q: %w", args, line, err), p.stop())
	}
	return p, nil
}

func (p *process) stop() error { return errors.Join(p.in.Close(), p.cmd.Wait()) }

// cpuTime returns the CPU time of the process so far, or 0 for nil.
func (p *process) cpuTime() time.Duration {
	if p == nil {
		return 0
	}
	clock := int32(^p.cmd.Process.Pid<<3 | 2) // make_process_cpuclock with CPUCLOCK_SCHED (include/linux/posix-timers.h)
	var t unix.Timespec
	_ = unix.ClockGettime(clock, &t) // if the process has exited, its measurement fails
	return time.Duration(t.Nano())
}

// ask is the access method of a node with a bare LUN.
func (p *process) ask(_ context.Context, l load, each time.Duration) sample {
	if err := json.NewEncoder(p.in).Encode(order{l, each}); err != nil {
		return sample{err: err}
	}
	line, err := p.out.ReadBytes('\n')
	if err != nil {
		return sample{err: err}
	}
	var a answer
	if err := json.Unmarshal(line, &a); err != nil {
		return sample{err: err}
	}
	if a.Error != "" {
		return sample{err: errors.New(a.Error)}
	}
	return sample{rate: a.Rate, bytes: a.Bytes}
}

// gluster creates a volume with one brick and mounts it. Its daemons exit with the namespace.
func gluster(ctx context.Context, dir string) (string, error) {
	for _, p := range []string{"glusterd", "gluster", "glusterfs"} {
		if _, err := exec.LookPath(p); err != nil {
			return "", fmt.Errorf("%s is not installed (Debian: glusterfs-server)", p)
		}
	}
	mnt := filepath.Join(dir, "gluster")
	if err := errors.Join(os.MkdirAll(mnt, 0o755), command(ctx, "glusterd")); err != nil {
		return "", err
	}
	var err error
	for range 50 { // until glusterd responds
		if err = command(ctx, "gluster", "--mode=script", "volume", "info"); err == nil {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	if err != nil {
		return "", err
	}
	for _, argv := range [][]string{
		{"gluster", "--mode=script", "volume", "create", "bench", address + ":" + filepath.Join(dir, "brick"), "force"},
		{"gluster", "--mode=script", "volume", "start", "bench"},
		{"glusterfs", "-s", address, "--volfile-id=bench", mnt},
	} {
		if err := command(ctx, argv...); err != nil {
			return "", err
		}
	}
	for range 50 { // until the volume is mounted
		if f, err := os.Create(filepath.Join(mnt, "there")); err == nil && mountpoint(mnt) {
			return mnt, f.Close()
		}
		time.Sleep(100 * time.Millisecond)
	}
	return "", errors.New("the GlusterFS volume was not mounted within 5 seconds")
}

func mountpoint(path string) bool {
	mounts, _ := mounttable.Read()
	m, _ := mounttable.Containing(mounts, path)
	return m.Point == path
}
