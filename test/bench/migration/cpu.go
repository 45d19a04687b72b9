package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// tick is the unit of /proc/PID/stat, USER_HZ, which is 100 on all of Linux.
const tick = time.Second / 100

// used returns the CPU time of a QEMU process without its vCPU threads, which it identifies by name.
func used(pid string) (time.Duration, error) {
	total, err := cpuTime("/proc/" + pid + "/stat")
	names, _ := filepath.Glob("/proc/" + pid + "/task/*/comm") // the pattern is valid
	for _, name := range names {
		if b, e := os.ReadFile(name); e != nil || !strings.HasPrefix(string(b), "CPU ") {
			continue
		}
		t, e := cpuTime(filepath.Join(filepath.Dir(name), "stat"))
		total, err = total-t, errors.Join(err, e)
	}
	return total, err
}

// cpuTime reads utime and stime (proc_pid_stat(5)).
func cpuTime(path string) (time.Duration, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	f := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	if len(f) < 13 {
		return 0, fmt.Errorf("%s: %q", path, text)
	}
	user, err := strconv.ParseInt(f[11], 10, 64)
	system, err2 := strconv.ParseInt(f[12], 10, 64)
	return time.Duration(user+system) * tick, errors.Join(err, err2)
}

// own returns the CPU time of this process, which includes the agents.
func own() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
