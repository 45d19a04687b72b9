package main

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"
)

const (
	highest     = -20 // nice
	neverKilled = "-1000"
	rtPriority  = 1
	mclOnFault  = 4 // MCL_ONFAULT: lock only memory that is used, not all that is reserved
)

// protect keeps noded running when the node is short of memory or CPU time, as far as its privileges allow.
func protect(realtime bool, log *zap.Logger) {
	if err := unix.Mlockall(unix.MCL_CURRENT | unix.MCL_FUTURE | mclOnFault); err != nil {
		log.Info("cannot lock memory", zap.Error(err))
	}
	if err := os.WriteFile("/proc/self/oom_score_adj", []byte(neverKilled), 0); err != nil {
		log.Info("cannot exempt noded from the kernel's out-of-memory killer", zap.Error(err))
	}
	if is, err := unix.PrctlRetInt(unix.PR_GET_IO_FLUSHER, 0, 0, 0, 0); err != nil || is != 1 {
		log.Info("noded may deadlock when memory is short: it cannot become an I/O flusher, which needs Linux 5.6 and CAP_SYS_RESOURCE",
			zap.Error(err))
	}
	if err := raisePriority(realtime); err != nil {
		log.Info("cannot raise the priority", zap.Error(err))
		return
	}
	// A thread that was being created has copied the old priority, and was not listed yet.
	time.AfterFunc(time.Second, func() { _ = raisePriority(realtime) })
}

// raisePriority raises the priority of each thread. New threads inherit it.
func raisePriority(realtime bool) error {
	raise := func(tid int) error {
		if !realtime {
			return unix.Setpriority(unix.PRIO_PROCESS, tid, highest)
		}
		return unix.SchedSetAttr(tid, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: rtPriority}, 0)
	}
	done := map[string]bool{}
	for more := true; more; {
		more = false
		tasks, err := filepath.Glob("/proc/self/task/*")
		if err != nil {
			return err
		}
		for _, t := range tasks {
			if done[t] {
				continue
			}
			done[t], more = true, true
			tid, err := strconv.Atoi(filepath.Base(t))
			if err == nil {
				err = raise(tid)
			}
			if err != nil && !errors.Is(err, unix.ESRCH) {
				return err
			}
		}
	}
	return nil
}
