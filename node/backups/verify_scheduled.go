package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"connectrpc.com/connect"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/localdb"
	"quorate/node/member"
	"quorate/protection/schedule"
	"quorate/protection/store"
)

// verificationPoll is how often a node looks for a restore point that a schedule wants verified.
const verificationPoll = 2 * time.Second

// VerifyOnSchedule verifies the restore points of this node's VMs until ctx is done. It reads one at a time from each target, so
// that a slow read does not hold up the other targets. Boot tests still take turns.
func VerifyOnSchedule(ctx context.Context, m *member.Member) {
	var work sync.WaitGroup
	defer work.Wait()
	var busy []string
	var replacer damageReplacer
	ended := make(chan string)
	for tick := time.Tick(verificationPoll); ; {
		select {
		case <-ctx.Done():
			return
		case target := <-ended:
			busy = slices.DeleteFunc(busy, func(t string) bool { return t == target })
			continue
		case <-tick:
		}
		var v cluster.Verification
		due := false
		m.DB.View(func(s *pb.State) {
			v, due = cluster.NextVerification(s, m.ID.NodeID, busy...)
			v.Point, v.How = proto.CloneOf(v.Point), proto.CloneOf(v.How)
		})
		if !due || m.Barrier(ctx) != nil {
			continue
		}
		busy = append(busy, v.Target)
		work.Go(func() {
			result, isDamaged := check(ctx, m, v)
			recordCheck(ctx, m, &pb.BackupChecked{Machine: v.Machine, Target: v.Target, Check: result})
			if isDamaged {
				replacer.replace(ctx, m, v)
			}
			select {
			case ended <- v.Target:
			case <-ctx.Done():
			}
		})
	}
}

// damageReplacer asks for a backup of a VM whose latest restore point is damaged. It does so at most once a day, because the target may
// spoil that one too.
type damageReplacer struct {
	asked sync.Map // times, by VM and target
}

func (r *damageReplacer) replace(ctx context.Context, m *member.Member, v cluster.Verification) {
	key := [2]string{v.Machine, v.Target}
	if last, known := r.asked.Load(key); known && time.Since(last.(time.Time)) < 24*time.Hour {
		return
	}
	r.asked.Store(key, time.Now())
	var run *pb.Command
	m.DB.View(func(s *pb.State) { run = v.Replacement(s) })
	if _, err := m.Propose(ctx, run); err != nil {
		m.Log.Warn("a damaged restore point is replaced only by the next backup", zap.String("machine", v.Machine), zap.Error(err))
	}
}

// recordCheck retries until there is quorum, so that the verification is not repeated. An interrupted one has not failed, and is
// not recorded.
func recordCheck(ctx context.Context, m *member.Member, result *pb.BackupChecked) {
	for tick := time.Tick(verificationPoll); ctx.Err() == nil; {
		_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_BackupChecked{BackupChecked: proto.CloneOf(result)}})
		if _, refused := errors.AsType[*localdb.RefusedError](err); err == nil || refused { // the VM or the target was removed
			return
		}
		select {
		case <-ctx.Done():
		case <-tick:
		}
	}
}

// check does not boot an encrypted restore point, because no node has its key.
func check(ctx context.Context, m *member.Member, v cluster.Verification) (result *pb.BackupCheck, isDamaged bool) {
	result = &pb.BackupCheck{Point: v.Point.Id, PointMs: v.Point.AtMs}
	r, err := readOn(ctx, m, &apipb.BackupChoice{Machine: v.Machine, Point: v.Point.Id, Target: v.Target}, "", nil)
	if err == nil {
		r.rate = int64(r.target.Bandwidth)
		result.Booted = v.How.Boot && r.Key == ""
		err = r.verify(ctx, &apipb.BackupVerifyRequest{Boot: result.Booted, ConsoleText: v.How.ConsoleText})
	}
	if coded, is := errors.AsType[*connect.Error](err); is {
		err = coded.Unwrap()
	}
	if isDamaged = errors.Is(err, store.ErrDamaged); isDamaged {
		fault := message.OfError(store.ErrDamaged)
		result.Booted = false
		result.Fault, result.CodedFault = fault.String(), messagepb.Of(fault) // its own event has the details
	} else if err != nil {
		fault := message.OfError(err)
		result.Booted = false
		result.Fault, result.CodedFault = fault.String(), messagepb.Of(fault)
	}
	return result, isDamaged
}

// maxExpect limits the text by which a schedule recognizes a boot, in bytes.
const maxExpect = 200

// readVerification reads what was typed for --verify-every, --verify-boot and --verify-expect.
func readVerification(b *pb.BackupSchedule, r *apipb.BackupScheduleSetRequest) error {
	v := cluster.VerificationOf(b)
	if r.VerifyEvery != nil && meansNever(*r.VerifyEvery) {
		v, b.Verification = nil, &pb.BackupVerification{EveryMs: cluster.NeverVerify.Milliseconds()}
	} else if r.VerifyEvery != nil {
		every, err := schedule.ParseEvery(*r.VerifyEvery)
		if err != nil {
			return rpcerr.Invalid(catalog.VerifyIntervalInvalid.Err(err))
		}
		v = cmp.Or(v, &pb.BackupVerification{})
		v.EveryMs = every.Milliseconds()
	}
	if v == nil && (r.GetVerifyBoot() || r.GetVerifyExpect() != "") {
		return rpcerr.Invalid(catalog.ScheduleVerifiesNothing.Err(b.Name))
	} else if v == nil {
		return nil
	}
	if r.VerifyBoot != nil {
		if v.Boot = *r.VerifyBoot; !v.Boot {
			v.ConsoleText = ""
		}
	}
	if r.VerifyExpect != nil {
		v.ConsoleText = *r.VerifyExpect
	}
	switch {
	case v.ConsoleText != "" && !v.Boot:
		return rpcerr.Invalid(catalog.VerifyExpectNeedsBoot.Err())
	case len(v.ConsoleText) > maxExpect || strings.ContainsFunc(v.ConsoleText, unicode.IsControl):
		return rpcerr.Invalid(catalog.VerifyExpectInvalid.Err(fmt.Sprintf("%.40q", v.ConsoleText), maxExpect))
	}
	b.Verification = v
	return nil
}

func meansNever(text string) bool {
	return slices.Contains([]string{"", "never", "none", "off", "no", "0", "никогда"}, strings.ToLower(strings.TrimSpace(text)))
}
