package component

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/robot/selfupdate"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// announce records that an action is about to start or stop the program.
func (r *Runner) announce(a update.Action) {
	switch a := a.(type) {
	case update.Switch:
		r.busy = true
		r.program.starting(a.Content.Release.Digest)
	case update.Start:
		r.busy = true
		r.program.starting(a.Content.Release.Digest)
	case update.Stop:
		r.busy = true
	}
}

// execute starts an action of the state machine. Slow actions run in their own goroutine and report
// their result as an event.
func (r *Runner) execute(ctx context.Context, g *errgroup.Group, a update.Action) {
	spawn := func(f func() update.Event) {
		g.Go(func() error {
			r.send(ctx, f())
			return nil
		})
	}
	switch a := a.(type) {
	case update.Fetch:
		ctx, cancel := context.WithCancel(ctx)
		r.cancelFetch = cancel
		g.Go(func() error {
			defer cancel()
			r.send(ctx, r.download(ctx, a))
			return nil
		})
	case update.CancelFetch:
		if r.cancelFetch != nil {
			r.cancelFetch()
		}
	case update.Stage:
		spawn(func() update.Event { return r.stage(ctx, a) })
	case update.Arm:
		during, cancel := context.WithCancel(ctx)
		r.cancelGather = cancel
		g.Go(func() error {
			defer cancel()
			if err := r.node.Permits.AwaitGroup(during, r.cfg.Name, a.Release); err != nil {
				r.send(ctx, update.Refused{Op: a.Op, Reason: err.Error()})
			} else {
				r.armInTurn(ctx, g, a)
			}
			return nil
		})
	case update.Switch:
		r.stopProbes()
		spawn(func() update.Event { return r.activate(ctx, a) })
	case update.Start:
		r.stopProbes()
		spawn(func() update.Event {
			if e := r.prepareStart(ctx, a.Op, a.Slot, a.Content); e != nil {
				return e
			}
			p := r.payload(a.Slot, a.Content)
			return r.activated(ctx, a.Op, r.configured(p, r.withLockOf(a.Slot, func() error { return r.cfg.Installer.Start(ctx, p) })))
		})
	case update.Stop:
		r.stopProbes()
		spawn(func() update.Event {
			r.stopErr.Store(nil)
			if err := r.cfg.Installer.Stop(ctx); err != nil {
				r.log.Error("cannot stop the program", "err", err)
				r.stopErr.Store(&err)
			}
			return update.Stopped(a)
		})
	case update.Commit:
		spawn(func() update.Event { return r.commit(ctx, a) })
	case update.Report:
		r.publish()
		r.reportStatus(a.Status)
		a.Status.Reason = cause.DescribeRobot(r.current.Load().Cause)
		r.node.History.RecordStatus(r.cfg.Name, a.Status)
	}
}

// reportStatus makes the node send a health report with a new status. If only the download progress
// has changed, it limits the rate of reports. The limit is needed because each report is signed and
// sent to all voters and operators, and so competes with the download for bandwidth.
func (r *Runner) reportStatus(s update.Status) {
	was := r.reported
	was.Progress, was.Healthy = s.Progress, s.Healthy
	if was == s && time.Since(r.reportedAt) < r.env.ProgressInterval {
		return
	}
	r.reported, r.reportedAt = s, time.Now()
	r.node.Reporter.SendReport()
}

func (r *Runner) payload(s update.Slot, c update.SlotRecord) install.Payload {
	p := install.Payload{Slot: s, Release: c.Release, Manifest: c.Manifest, Component: r.cfg.Name, Run: c.Run}
	if r.env.Config != nil {
		p.Config = r.env.Config.ConfigFor(r.cfg.Name, c.Release.Digest)
	}
	return p
}

// hook runs the hooks of the hook point p for the given release. The parameter to is the slot in
// which the release is installed.
func (r *Runner) hook(ctx context.Context, p install.Point, to update.Slot, ref manifest.Ref) error {
	return r.runHooks(ctx, r.hookInput(p, to, ref))
}

func (r *Runner) hookInput(p install.Point, to update.Slot, ref manifest.Ref) install.HookInput {
	s := r.Status()
	in := install.HookInput{
		API: install.Protocol, Point: p, Component: r.cfg.Name, Version: ref.Version, Release: ref.Digest,
		To: to.String(), SlotDir: r.cfg.Installer.SlotDir(to), Attempts: int(s.Attempts),
	}
	if from := to.Other(); s.Filled[from] {
		in.From = from.String()
	}
	if v := r.node.Swarm.View(); v != nil && v.Order != nil && v.Order.Rollout != nil && v.Order.Rollout.Release.Digest == ref.Digest {
		in.Plan = v.Order.Rollout.Plan
	}
	if f, ok := r.cfg.Installer.(folderProvider); ok {
		in.Data, in.Cache = f.Folders()
	}
	return in
}

// runHealthHooks runs the health hooks while a release is on trial.
func (r *Runner) runHealthHooks(ctx context.Context) error {
	s := r.Status()
	switch {
	case s.Phase != member.Trial:
		return nil
	case s.Running != s.Release: // another slot is running, or none
		return install.ErrLater
	}
	return r.hook(ctx, install.Healthy, s.Slot, s.Release)
}

// folderProvider is an Installer that gives its program private directories.
type folderProvider interface {
	// Folders returns $STARLING_DATA and $STARLING_CACHE.
	Folders() (data, cache string)
}

// checkVariant returns an error if this robot cannot install the variant.
func (r *Runner) checkVariant(v manifest.Variant) error {
	missing := ""
	if len(v.Requires) > 0 { // Capabilities can be slow, because a driver may have to query other programs
		can := r.cfg.Installer.Capabilities()
		can.Limits = can.Limits || v.Driver == manifest.ContainerDriver || v.Driver == manifest.ComposeDriver // the container engine enforces limits
		missing = can.Missing(v.Requires)
	}
	_, runs := r.cfg.Installer.(*install.DirSlot)
	switch {
	case selfupdate.IsStarlingd(r.cfg.Installer) && v.Driver != manifest.AgentDriver:
		return errors.New("release is not starlingd, and robot.yaml has no component agent")
	case runs && missing == manifest.ContainerDriver:
		return errors.New("container release: install podman or docker")
	case runs && missing == manifest.ComposeDriver:
		return errors.New("compose release: install docker compose or podman-compose")
	case missing == manifest.NoProgramRequirement:
		return errors.New("the release has no program, but robot.yaml defines one")
	case missing != "":
		return fmt.Errorf("the release requires %q, which this robot's driver lacks", missing)
	case runs && v.Driver == "data" && !slices.Contains(v.Requires, manifest.NoProgramRequirement):
		return fmt.Errorf("data release: robot.yaml needs %s: {driver: data}", r.cfg.Name)
	}
	return nil
}

// checkSlot applies checkVariant to the content of a slot. The method download makes the same
// check, but that method is skipped if the slot already holds the image from an earlier release.
func (r *Runner) checkSlot(c update.SlotRecord) (err error) {
	rel := r.env.Releases.Get(c.Release.Digest)
	if rel == nil {
		return nil
	}
	for _, v := range rel.Variants {
		if v.Manifest != c.Manifest {
			continue
		}
		if err = r.checkVariant(v); err == nil {
			break
		}
	}
	return err
}

// download fetches an image into its slot.
func (r *Runner) download(ctx context.Context, a update.Fetch) update.Event {
	fail := func(err error) update.Event {
		code, text := classify(err)
		return update.FetchFailed{Op: a.Op, Code: code, Err: text, Space: errors.Is(err, store.ErrFull) || localfs.Fault(err) != nil}
	}
	if err := r.checkVariant(a.Variant); err != nil {
		return fail(err)
	}
	if err := r.hook(ctx, install.PreCheck, a.Slot, a.Release); err != nil {
		return fail(err)
	}
	m, err := r.node.Documents.Manifest(ctx, a.Variant.Manifest)
	if err != nil {
		return fail(err)
	}
	img, err := r.images.Open(a.Slot, m)
	if err != nil {
		return fail(err)
	}
	if err := r.images.DropPack(img.Digest()); err != nil { // free the disk space of another image's pack
		return fail(err)
	}
	if err := r.images.CheckSpace(a.Slot, img.Digest(), m.Bytes()); err != nil {
		return fail(err)
	}
	progress := func(permille int) { r.send(ctx, update.Progress{Op: a.Op, Permille: uint16(permille)}) }
	if err := r.fill(ctx, a.Release.Digest, a.Slot, img, progress); err != nil {
		if errors.Is(err, store.ErrFull) { // another program may have used up the inodes meanwhile
			err = cmp.Or(r.images.CheckInodes(a.Slot, m), err)
		}
		return fail(err)
	}
	if rel := r.env.Releases.Get(a.Release.Digest); rel != nil { // lets this node export the release when the importing node is offline
		r.node.Documents.Want(join.ProvenanceDocument, rel.Provenance)
	}
	return update.FetchDone{Op: a.Op}
}

// stage prepares a downloaded slot to run: it verifies the image, syncs it and makes it read-only.
func (r *Runner) stage(ctx context.Context, a update.Stage) update.Event {
	fail := func(err error, later, damaged bool) update.Event {
		code, text := classify(err)
		return update.StageFailed{Op: a.Op, Code: code, Err: text, Later: later || localfs.Fault(err) != nil, Damaged: damaged}
	}
	if err := r.checkSlot(a.Content); err != nil {
		return fail(err, true, false)
	}
	p := r.payload(a.Slot, a.Content)
	p.Rollback = p.Release.Counter <= r.Status().Committed.Counter
	// Sealing removes the files that the release has added, such as a venv. A rollback must not depend on
	// the program's ability to create them again.
	// A manual rollback must work without a network, so its trial decides whether a modified slot still runs.
	manual := r.manualFor(a.Content.Release) != nil
	if keep := a.Content.Good && (manual || p.Rollback && r.images.Intact(ctx, a.Slot, a.Content.Manifest)); !keep {
		if later, damaged, err := r.seal(ctx, a); err != nil {
			return fail(err, later, damaged)
		}
	}
	if err := r.cfg.Installer.Install(ctx, p); err != nil {
		return fail(err, shouldDefer(err), false)
	}
	r.staged.at.Store(time.Now().UnixNano())
	return update.StageDone{Op: a.Op}
}

// seal makes a slot equal to its image, and checks its system packages. later and damaged classify the
// error, as in update.StageFailed.
func (r *Runner) seal(ctx context.Context, a update.Stage) (later, damaged bool, err error) {
	m, err := r.node.Documents.Manifest(ctx, a.Content.Manifest)
	if err != nil {
		return true, false, err
	}
	img, err := r.images.Open(a.Slot, m) // reopen for writing, because a restart opens complete images read-only
	if err != nil {
		return false, errors.Is(err, store.ErrDamaged), err
	}
	unchecked := r.Packages().check(ctx, a.Slot, a.Content.Release)
	if errors.Is(unchecked, install.ErrLater) { // before Seal, so that a retry does not read the whole image
		return true, false, unchecked
	}
	if img.Sealed() { // Seal would read no file, although the program may have overwritten some
		if _, err := img.Altered(ctx); err != nil {
			return true, false, err
		}
	}
	if err := img.Seal(ctx); err != nil {
		return false, errors.Is(err, store.ErrDamaged) || errors.Is(err, store.ErrIncomplete), err
	}
	return true, false, unchecked
}

func shouldDefer(err error) bool {
	return errors.Is(err, install.ErrLater) || errors.Is(err, install.ErrUnsafe) || errors.Is(err, install.ErrStopped)
}

// arm obtains permission to switch to the prepared release, first from the robot's hooks and then
// from a voter.
func (r *Runner) arm(ctx context.Context, a update.Arm) update.Event {
	if r.env.Config != nil && r.env.Config.Testing(r.cfg.Name) {
		return update.Refused{Op: a.Op, Reason: "waiting for the trial of new settings", Turn: true}
	}
	if m := r.manualFor(a.Release); m != nil {
		return r.armManual(ctx, m, a)
	}
	if r.remote.busy.Load() || r.remote.quiesced.Load() {
		return update.Refused{Op: a.Op, Reason: "waiting for a remote command to finish", Turn: true} // their hooks must not overlap
	}
	if err := r.Packages().check(ctx, a.Slot, a.Release); err != nil { // again, because staging may be days ago
		code, text := classify(err)
		return update.Refused{Op: a.Op, Code: code, Reason: text}
	}
	for _, p := range []install.Point{install.Quiesce, install.PreActivate} {
		if err := r.hook(ctx, p, a.Slot, a.Release); err != nil {
			return update.Refused{Op: a.Op, Reason: err.Error()}
		}
	}
	err := r.node.Permits.Arm(ctx, r.cfg.Name, a.Release, r.Status().Committed.IsZero())
	if err == nil {
		err = r.staged.check(ctx, r.images, a)
	}
	if err == nil {
		err = r.ConfirmWindow()
	}
	if err != nil {
		if e := r.hook(ctx, install.PostRevert, a.Slot, a.Release); e != nil {
			r.log.Warn("a hook failed after the switch was refused", "err", e)
		}
		if errors.Is(err, store.ErrDamaged) {
			code, text := classify(err)
			return update.StageFailed{Op: a.Op, Code: code, Err: text, Damaged: true}
		}
		if d, ok := errors.AsType[*Denial](err); ok {
			return update.Refused{Op: a.Op, Code: d.Cause.Code, Reason: d.Cause.Detail, Turn: d.Turn, Queued: d.Queued}
		}
		return update.Refused{Op: a.Op, Reason: err.Error()}
	}
	return update.Granted{Op: a.Op}
}

// activate switches to a slot. For a rollback on this robot alone it also runs the revert hooks.
func (r *Runner) activate(ctx context.Context, a update.Switch) update.Event {
	reverts := a.Back || r.current.Load().record.OnManualTrial()
	if reverts {
		if err := r.hook(ctx, install.PreRevert, a.To, a.Content.Release); err != nil && shouldDefer(err) {
			return update.ActivateFailed{Op: a.Op, Err: err.Error(), Later: true}
		} else if err != nil {
			r.log.Warn("a hook failed before the rollback; rolling back anyway", "err", err)
		}
	}
	r.images.TouchChanged(ctx, a.To)
	var e update.Event
	if a.Still {
		e = r.switchStopped(ctx, a)
	} else if e = r.prepareStart(ctx, a.Op, a.To, a.Content); e == nil {
		p := r.payload(a.To, a.Content)
		e = r.activated(ctx, a.Op, r.configured(p, r.withLockOf(a.To, func() error { return r.cfg.Installer.Activate(ctx, p, a.Back) })))
	}
	if reverts {
		if err := r.hook(ctx, install.PostRevert, a.To, a.Content.Release); err != nil {
			r.log.Warn("a hook failed after the rollback", "err", err)
		}
	}
	return e
}

// prepareStart returns nil if the program may start, and otherwise the event that defers the start.
func (r *Runner) prepareStart(ctx context.Context, op uint32, slot update.Slot, c update.SlotRecord) update.Event {
	r.repairer.beforeStart(ctx, slot, c)
	r.repair(ctx, slot, c)
	if r.env.BeforeStart == nil {
		return nil
	}
	if err := r.env.BeforeStart(ctx, r.cfg.Name); err != nil {
		r.log.Warn("cannot start the program", "err", err)
		return update.ActivateFailed{Op: op, Err: err.Error(), Later: true}
	}
	return nil
}

// switchStopped switches to a slot without starting the slot's program. It is used when a user has
// stopped the program.
func (r *Runner) switchStopped(ctx context.Context, a update.Switch) update.Event {
	d, ok := r.cfg.Installer.(install.Mover)
	if !ok {
		return update.ActivateFailed{Op: a.Op, Err: "this driver can roll back only after the program is started", Later: true}
	}
	p := r.payload(a.To, a.Content)
	if err := r.configured(p, r.withLockOf(a.To, func() error { return d.Move(ctx, p) })); err != nil {
		code, text := classify(err)
		return update.ActivateFailed{Op: a.Op, Code: code, Err: text, Later: errors.Is(err, install.ErrLater)}
	}
	return update.Activated{Op: a.Op}
}

// activated converts the result of a switch or start into an event.
func (r *Runner) activated(ctx context.Context, op uint32, err error) update.Event {
	if err = r.env.Secrets.Error(err); err != nil {
		if r.startErr != err.Error() && ctx.Err() == nil { // the start is retried, so log each error only once
			r.log.Warn("cannot start the program", "err", err)
		}
		r.startErr = err.Error()
		r.fails.Add(1)
		code, text := classify(err)
		return update.ActivateFailed{Op: op, Code: code, Err: text, Later: shouldDefer(err), Unable: errors.Is(err, install.ErrUnable)}
	}
	r.startErr = ""
	r.startedAt.Store(time.Now().UnixNano())
	r.failPoint("activated")
	r.failure.Store(nil)
	return update.Activated{Op: op}
}

func (r *Runner) commit(ctx context.Context, a update.Commit) update.Event {
	if err := r.cfg.Installer.Commit(ctx, r.payload(a.Slot, a.Content)); err != nil {
		return update.CommitFailed{Op: a.Op, Err: err.Error()}
	}
	if err := r.hook(ctx, install.Committed, a.Slot, a.Content.Release); err != nil {
		r.log.Warn("a hook failed after the commit", "err", err)
	}
	return update.CommitDone{Op: a.Op}
}

// startProbes starts the probes once the state machine knows that the program is up. It does
// nothing if the probes are already running. If the probes started earlier, the state machine would
// drop their first result, and the next result may take minutes. Only the event loop may call
// startProbes and stopProbes.
func (r *Runner) startProbes(ctx context.Context, g *errgroup.Group) {
	if r.cancelProbes != nil || r.busy || !r.current.Load().Up {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	r.cancelProbes = cancel
	g.Go(func() error {
		defer cancel()
		if r.env.Measure == nil || selfupdate.IsStarlingd(r.cfg.Installer) {
			return r.probes.Run(ctx)
		}
		thresholds, read := r.env.Measure(ctx, r.cfg.Name, r.cfg.Installer)
		g.Go(read)
		return r.probes.RunWith(ctx, thresholds)
	})
}

func (r *Runner) stopProbes() {
	if r.cancelProbes != nil {
		r.cancelProbes()
		r.cancelProbes = nil
	}
}
