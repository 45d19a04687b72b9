package agent

import (
	"context"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/boot"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/mutant"
)

const (
	// imagePoll is the pause between two steps of a trial.
	imagePoll = time.Second
	// imageCallTimeout limits a barrier, a commit or a call of noded during a trial. A server that has just booted is busy.
	imageCallTimeout = 10 * time.Second
	// rebootPatience is the time after which a restart is requested again.
	rebootPatience = 5 * time.Minute
	// maxResetGrace limits how much later than the agent's orderly restart the boot's own deadline resets the server.
	maxResetGrace = time.Minute
)

// images are the system images of this server, and the tests that prove one. The first methods are those of boot.System.
type images interface {
	Status() (boot.Status, error)
	Annotate(trial, note string) error
	Keep(ctx context.Context, trial string) error
	Disarm(context.Context) error
	CloseWayBack(ctx context.Context, format uint32) error
	// Arm writes an image beside the running one, for one boot that is reset after limit.
	Arm(ctx context.Context, trial string, change *pb.ImageChange, limit time.Duration) error
	// Reboot returns before the server restarts.
	Reboot(context.Context) error
	Uptime() time.Duration
	// NICs returns Baseline.nics and Baseline.links.
	NICs() (uint32, map[string]uint32)
	// KernelPaths returns Baseline.kernel_paths.
	KernelPaths() map[string]uint32
	// PassingVLANs returns those of the VLANs that pass to another node and back. With nil it tests all that are in use.
	PassingVLANs(context.Context, []*pb.BridgeVlans) ([]*pb.BridgeVlans, error)
	// MigrateProbe migrates the probe guest from another node to this one, and back.
	MigrateProbe(context.Context) error
}

// imageFollower takes this node through the trials that the database records. It is not an action, because it must also work without a
// quorum or a lease. Each step follows from the database and the boot disks, so clusterd may end at any time.
type imageFollower struct {
	*Agent
	host images
	// format is the latest that CloseWayBack has accepted.
	format uint32
	// unwritten is the trial whose image could not be written.
	unwritten trialOutcome
	// hasTested means that the slow tests have begun in this process.
	hasTested bool
}

func (a *Agent) followImageTrials() {
	f := &imageFollower{Agent: a, host: a.World.Images}
	for a.Ctx.Err() == nil && !a.retired.Load() {
		a.recordResult("image", f.advance(a.Ctx))
		_ = a.sleep(a.Ctx, imagePoll)
	}
}

// recorded returns this node's trial, or nil, and its update.
func (f *imageFollower) recorded() (trial *pb.ImageTrial, u *pb.Update) {
	f.DB.View(func(s *pb.State) {
		if trial = proto.CloneOf(s.Nodes[f.ID.NodeID].GetImageTrial()); trial != nil {
			u = proto.CloneOf(s.Cluster.Update)
		}
	})
	return trial, u
}

func (f *imageFollower) advance(ctx context.Context) error {
	status, err := f.host.Status()
	if err != nil {
		return err
	}
	isTrying := status.Trial != "" && status.Stage == boot.Trying
	if trial, _ := f.recorded(); trial == nil && !isTrying {
		return f.closeWayBack(ctx)
	}
	barrierCtx, cancel := f.withTimeout(ctx, imageCallTimeout)
	hasQuorum := f.Barrier(barrierCtx) == nil
	cancel()
	switch trial, u := f.recorded(); {
	case isTrying && trial.GetName() == status.Trial:
		return f.keepOrReturn(ctx, trial, u, status, hasQuorum)
	case isTrying: // the replica is stale, and the boot's deadline ends the trial if it stays so
		return f.annotate(status.Trial, catalog.ProofLacksQuorum.With())
	case trial != nil && hasQuorum:
		return f.armOrReport(ctx, trial, u, status)
	}
	return nil
}

func (f *imageFollower) closeWayBack(ctx context.Context) error {
	var format uint32
	f.DB.View(func(s *pb.State) { format = cluster.FormatOf(s) })
	if format == f.format {
		return nil
	}
	err := f.host.CloseWayBack(ctx, format)
	if err == nil {
		f.format = format
	}
	return err
}

// armOrReport takes the next step while the server runs an image that it has kept.
func (f *imageFollower) armOrReport(ctx context.Context, trial *pb.ImageTrial, u *pb.Update, status boot.Status) error {
	isWritten := status.Trial == trial.Name
	limit := time.Duration(u.GetLimitMs()) * time.Millisecond
	var fault message.Text
	switch {
	case isWritten && status.Stage == boot.Kept:
		if err := f.host.Keep(ctx, trial.Name); err != nil { // the first call may not have reached all disks
			return err
		}
	case f.unwritten.trial == trial.Name:
		fault = f.unwritten.fault
	case trial.Abandoned && (!isWritten || status.Note == ""):
		fault = catalog.ImageTrialAbandoned.With()
	case isWritten && status.Stage == boot.FellBack:
		fault = fallBackReason(status)
	case trial.BootId != f.World.Commands.BootID():
		fault = catalog.RestartedBeforeTrial.With()
	case isWritten:
		return f.reboot(ctx)
	default:
		if err := f.host.Arm(ctx, trial.Name, u.GetImage(), limit+min(limit/4, maxResetGrace)); err != nil {
			f.unwritten = trialOutcome{trial.Name, catalog.ImageNotWritten.With(message.OfError(err))}
		}
		return nil
	}
	if isWritten && status.Stage == boot.Armed && !mutant.On("an abandoned image stays armed") {
		if err := f.host.Disarm(ctx); err != nil {
			return err
		}
	}
	ran := &pb.UpdateRan{Id: trial.Update, Node: f.ID.NodeID, Run: trial.Run}
	ran.Fault, ran.CodedFault = messagepb.Split(fault)
	return f.commit(ctx, &pb.Command{Kind: &pb.Command_UpdateRan{UpdateRan: ran}})
}

// keepOrReturn takes the next step while the server runs the image on trial.
func (f *imageFollower) keepOrReturn(ctx context.Context, trial *pb.ImageTrial, u *pb.Update, status boot.Status, hasQuorum bool) error {
	left := time.Duration(u.GetLimitMs())*time.Millisecond - f.host.Uptime()
	if left <= 0 || trial.Abandoned {
		if status.Note == "" {
			_ = f.annotate(trial.Name, catalog.ProofUnfinished.With()) // the return does not depend on it
		}
		return f.reboot(ctx)
	}
	if !hasQuorum {
		return f.annotate(trial.Name, catalog.ProofLacksQuorum.With())
	}
	proofCtx, cancel := f.withTimeout(ctx, left)
	defer cancel()
	lacks := f.prove(proofCtx, trial)
	if proofCtx.Err() != nil {
		return nil //nolint:nilerr // the earlier note says more than an interrupted test
	}
	proved := &pb.UpdateProved{Id: trial.Update, Node: f.ID.NodeID, Run: trial.Run}
	proved.Lacks, proved.CodedLacks = messagepb.Split(lacks)
	command := &pb.Command{Kind: &pb.Command_UpdateProved{UpdateProved: proved}}
	if !lacks.IsZero() {
		if proved.Lacks != trial.Lacks {
			_ = f.commit(ctx, command) // it only informs those who wait
		}
		return f.annotate(trial.Name, lacks)
	}
	err := f.commit(ctx, command)
	if err == nil {
		err = f.host.Keep(ctx, trial.Name)
	}
	if err != nil {
		return f.annotate(trial.Name, message.OfError(err))
	}
	return nil
}

func (f *imageFollower) commit(ctx context.Context, command *pb.Command) error {
	ctx, cancel := f.withTimeout(ctx, imageCallTimeout)
	defer cancel()
	_, err := f.Propose(ctx, command)
	return err
}

// reboot waits for the restart, so that no further step races with it.
func (f *imageFollower) reboot(ctx context.Context) error {
	f.Log.Info("the server restarts for an image update")
	if err := f.host.Reboot(ctx); err != nil {
		return err
	}
	return f.sleep(ctx, rebootPatience)
}

// annotate leaves the reason for the old image, which reports it. It keeps the codes, for the translations.
func (f *imageFollower) annotate(trial string, lacks message.Text) error {
	if status, err := f.host.Status(); err != nil || f.Ctx.Err() != nil || readNote(status.Note).String() == lacks.String() {
		return err
	}
	f.Log.Info("the image is not proved yet", zap.Stringer("reason", lacks))
	note, err := protojson.Marshal(&messagepb.Refusal{Text: lacks.String(), CodedText: messagepb.Of(lacks)})
	if err != nil {
		return err
	}
	return f.host.Annotate(trial, string(note))
}

func readNote(note string) message.Text {
	var read messagepb.Refusal
	if (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(note), &read) != nil {
		return message.Plain(note)
	}
	return read.CodedText.Text(read.Text)
}

func fallBackReason(status boot.Status) message.Text {
	switch {
	case status.Note != "":
		return catalog.ImageNotProved.With(readNote(status.Note))
	case status.Started:
		return catalog.ImageRanNoClusterd.With()
	}
	return catalog.ImageDidNotBoot.With()
}
