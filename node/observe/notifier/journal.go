package notifier

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/notify"
	"quorate/node/localdb"
)

// Journal writes all events to this node's log, and so to the systemd journal, because the database keeps
// only the newest. The file at path stores the ID of the last event written. It is not synced, so some events
// are logged again after a power loss.
//
// Journal first waits for the replica to be current, because a replica that is replaying its log appears
// older than the stored ID.
func Journal(ctx context.Context, c Cluster, db *localdb.Database, path string, log *zap.Logger) {
	for c.Barrier(ctx) != nil {
		if !sleepOrWake(ctx, nil, pollInterval) {
			return
		}
	}
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("events may be written to this log again", zap.Error(err))
	}
	line, _, _ := strings.Cut(string(text), "\n")
	last, _ := strconv.ParseUint(strings.TrimSpace(line), 10, 64)
	for said := ""; ; {
		next, before := db.NextEvent(), last
		var fresh []*pb.Event
		db.View(func(s *pb.State) {
			if last > s.NextEvent { // quorum was forced, or this is another cluster
				last = 0
			}
			fresh = notify.After(s.Events, last)
			fresh = fresh[:len(fresh):len(fresh)]
		})
		for _, e := range fresh {
			write(log, e)
			last = e.Id
		}
		if last != before {
			if err := storeID(path, last); err != nil && err.Error() != said {
				said = err.Error()
				log.Warn("after a restart, events are written to this log again", zap.Error(err))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-next:
		}
	}
}

// storeID overwrites the file in place, with a text of fixed length. Truncating it for each event would make ext4 write
// it back at once (auto_da_alloc in ext4(5)), on the disk that each commit waits for.
func storeID(path string, id uint64) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%-20d\n", id)
	return errors.Join(err, f.Close())
}

func write(log *zap.Logger, e *pb.Event) {
	as := log.Info
	switch e.Level {
	case cluster.Warning:
		as = log.Warn
	case cluster.Error:
		as = log.Error
	}
	as(notify.Line(e.Text), zap.Uint64("event", e.Id), zap.String("kind", e.Kind), zap.String("subject", e.Subject),
		zap.Time("at", time.UnixMilli(e.AtMs)))
}
