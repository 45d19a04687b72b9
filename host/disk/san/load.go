package san

import (
	"context"
	"slices"
	"sync"
	"time"

	"quorate/host/disk"
)

// probeLoad measures how long single writes take until they are durable, while others read. It
// writes the last block back as it was read. Other nodes may do the same at the same time: all
// write the same data.
func probeLoad(ctx context.Context, p *probe, _ ProbeRequest) (ProbeResult, error) {
	info := p.lun.Info()
	last := make([]byte, info.BlockSize)
	off := (info.Size/int64(info.BlockSize) - 1) * int64(info.BlockSize)
	if _, err := retried(func() (struct{}, error) { return struct{}{}, p.lun.ReadAt(ctx, last, off) }); err != nil {
		return ProbeResult{}, err
	}
	reading, stop := context.WithCancel(ctx)
	var readers sync.WaitGroup
	for i := range loadReaders {
		readers.Go(func() { readOn(reading, p.lun, i) })
	}
	defer readers.Wait()
	defer stop()
	var res ProbeResult
	for began := time.Now(); len(res.Latency) < loadWrites && time.Since(began) < loadTime; {
		var took time.Duration
		_, err := retried(func() (struct{}, error) {
			at := time.Now()
			err := p.lun.WriteAt(ctx, last, off)
			if err == nil {
				err = p.lun.Flush(ctx)
			}
			took = time.Since(at)
			return struct{}{}, err
		})
		if err != nil {
			return res, err
		}
		res.Latency = append(res.Latency, took)
	}
	slices.Sort(res.Latency)
	return res, nil
}

// readOn reads across the LUN until ctx is done or a read fails. It ignores errors, because the concurrent
// writes report them.
func readOn(ctx context.Context, lun disk.LUN, reader int) {
	info := lun.Info()
	buf := make([]byte, min(loadBlock, info.Size/int64(info.BlockSize)*int64(info.BlockSize)))
	blocks := info.Size / int64(len(buf))
	const stride = 7919 // a prime: the reads spread over the LUN, and a cache helps less
	for at := int64(reader); ctx.Err() == nil; at += stride {
		if _, err := retried(func() (struct{}, error) { return struct{}{}, lun.ReadAt(ctx, buf, at%blocks*int64(len(buf))) }); err != nil {
			return
		}
	}
}
