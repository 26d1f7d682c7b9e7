package shipping

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// jobTimeout limits a job unless --timeout is given.
const jobTimeout = time.Hour

// JobOptions are the options of a CI job.
type JobOptions struct {
	Peers    []string // the members to contact first
	Previous string   // the .star file of the active release, for delta packs; may be empty
	Wait     bool     // wait until the rollout has ended, not only until it is safe to leave
}

// A job ships one release from a machine that has only a credential.
type job struct {
	JobOptions
	node *tempNode
	*builder
}

// RunJob ships through a temporary node, and removes that node afterwards. It never prompts.
func RunJob(ctx context.Context, c *cli.Env, args []string, o *releasebuild.Flags, k *planflags.Flags, cred *keystore.Credential, f JobOptions) error {
	b := &builder{c: c, args: args, flags: o, plan: k}
	peers, err := keystore.PeerAddresses(f.Peers)
	if err != nil {
		return err
	}
	if c.Timeout == 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, jobTimeout)
		defer cancel()
	}
	dir, err := os.MkdirTemp("", "starling-job-")
	if err != nil {
		return fmt.Errorf("create the directory of the temporary node: %w", err)
	}
	c.Dir, c.Yes, c.In = dir, true, strings.NewReader("")
	c.Keys().Operator, b.flags.Builder = cred.OperatorKey(), cred.BuilderKey()
	j := &job{JobOptions: f, builder: b, node: &tempNode{c: c, dir: swarmdir.Dir(dir), cred: cred, peers: peers}}

	err = j.run(ctx)
	cli.Disconnect(c) // before the node stops
	if err != nil && ctx.Err() != nil && problem.HasCode(problem.Of(err), api.Interrupted, api.TimedOut) {
		err = stopped(ctx, err)
	}
	if stopErr := j.node.stop(); stopErr != nil && (errors.Is(err, errNodeEnded) || problem.HasCode(err, api.Unreachable)) {
		err = stopErr
	} else if stopErr != nil {
		c.Warn("%v", stopErr)
	}
	if removeErr := store.Remove(dir); removeErr != nil { // images have read-only directories
		c.Warn("cannot remove the temporary node, which holds the member's key: %v", removeErr)
	}
	return err
}

// stopped returns the error of a job whose context has ended. Derived contexts report a timeout as
// an interruption.
func stopped(ctx context.Context, err error) error {
	reason := problem.Of(err).Reason
	if errors.Is(err, context.Canceled) {
		reason = ctx.Err().Error()
	}
	return problem.New(api.ProblemOf(ctx.Err()).Code, "run the job again with the same version and files; it continues where it stopped", "%s", reason)
}

func (j *job) run(ctx context.Context) error {
	c, o := j.c, j.flags
	keepsFile := o.Out != ""
	done, err := j.prepare(ctx)
	defer done()
	if err != nil {
		return err
	}
	v, err := j.node.connect(ctx)
	if err != nil {
		return err
	}
	signed, isSigned := v.Trust.Release(o.Component, o.Version)
	open := v.Swarm().OpenRollout(o.Component)
	if isSigned && open != nil && open.Release.Ref() == signed.Ref {
		if changes, err := j.changesWindow(ctx, v, open); err != nil {
			return err
		} else if !changes {
			return j.resume(ctx, v, signed.Ref, open)
		}
	}
	if isSigned && v.Swarm().Active(o.Component) == signed.Ref {
		return j.resume(ctx, v, signed.Ref, nil)
	}
	if !isSigned {
		if err := j.checkCanSign(ctx, v, keepsFile); err != nil {
			return err
		}
	}
	hasPrevious := j.importPrevious(ctx, v)
	s, err := j.build(ctx, v)
	if err != nil {
		return err
	}
	if s.noPacks = !hasPrevious; s.noPacks && !v.Swarm().Active(o.Component).IsZero() {
		c.Note("No delta pack without --previous: robots download changed chunks in full")
	}
	s.follow = func(r *node.RolloutView) error { return awaitDeparture(ctx, c, v.Client, r, j.Wait) }
	return s.Send(ctx, c, v)
}

// changesWindow reports whether the job replaces a rollout of its own release to change the update
// window. Any other job for that release repeats an earlier job, even with --replace.
func (j *job) changesWindow(ctx context.Context, v *operator.Operator, open *node.RolloutView) (bool, error) {
	if !j.plan.Replace {
		return false, nil
	}
	earlier, err := v.FetchPlan(ctx, open)
	return err == nil && earlier.Window.Text != j.requested.Window.Text, err
}

// checkCanSign reports, before the build, why the job could not sign the release. keepsFile is true
// if the release's file, and thus a draft, outlives the job.
func (j *job) checkCanSign(ctx context.Context, v *operator.Operator, keepsFile bool) error {
	owner := v.Trust.Owner()
	switch {
	case j.c.Keys().Signer == "":
		return problem.New(api.Usage, "add --signer ssh-agent or --signer command:PROGRAM, or ship a .star file that the owners have signed",
			"%s %s is not signed, and a credential cannot sign releases", j.flags.Component, j.flags.Version)
	case owner.Threshold > 1 && !keepsFile:
		return problem.New(api.Refused, "add --out FILE.star, and keep FILE.star and FILE.star.draft for the other owners to sign",
			"each release requires the signatures of %d owners", owner.Threshold)
	}
	_, err := j.c.Keys().OpenOwner(ctx, j.node.dir, slices.Concat(owner.Keys, v.Trust.ReleaseKeys()))
	return err
}

// importPrevious imports the file that --previous names, and reports whether it did. It only warns
// about a problem, because the file usually comes from a cache, and the rollout works without it.
func (j *job) importPrevious(ctx context.Context, v *operator.Operator) bool {
	if j.Previous == "" {
		return false
	}
	active := v.Swarm().Active(j.flags.Component)
	b, err := bundle.Open(j.Previous)
	if err == nil {
		rel := b.Release()
		if err = b.Close(); rel.Ref() != active {
			err = fmt.Errorf("%s contains %s, which is not the active release", j.Previous, rel.Describe())
		}
	}
	if err == nil {
		_, err = j.c.Import(ctx, v.Client, j.Previous)
	}
	if err != nil {
		j.c.Warn("ignoring --previous: %s", problem.Of(err).Reason)
	}
	return err == nil
}

// resume continues after an earlier job has started the rollout of the signed release. open is that
// rollout, or nil if it has completed. The earlier job may have had the only copy of the images.
func (j *job) resume(ctx context.Context, v *operator.Operator, signed manifest.Ref, open *node.RolloutView) error {
	c, o := j.c, j.flags
	j.importPrevious(ctx, v)
	if o.Built == nil {
		if err := j.useSwarm(ctx, v); err != nil {
			return err
		}
		if _, err := releasebuild.Rebuild(ctx, c, j.args, o, signed); err != nil {
			return err
		}
	} else if o.Built.Ref() != signed {
		return releasebuild.AlreadySigned(o, signed)
	}
	if open == nil {
		if _, _, err := v.FetchRelease(ctx, signed); err != nil { // the node needs its variants to find the pending robots
			return err
		}
		robots, err := awaitHealth(ctx, c, v, j.plan.Only, o.Component)
		if err != nil {
			return err
		}
		if damaged := lists.Filter(robots, func(n *node.NodeView) bool { return n.HasModifiedFiles(o.Component) }); len(damaged) > 0 {
			return problem.New(api.Refused, "ship the files with a new --version, or run on an operator's laptop: starling node retry "+string(damaged[0].ID),
				"%s %s is already the active release, but %s has modified or damaged files", o.Component, o.Version, damaged[0].ID)
		}
		out := &JobResult{Schema: JobSchema, Safe: true, Text: fmt.Sprintf("%s %s is already the active release", o.Component, o.Version)}
		pending := pendingRobots(robots, o.Component)
		if len(pending) > 0 {
			out.Text += "; pending: " + human.JoinFirst(pending, 4, ", ")
		}
		if err := c.Result(out, func() { c.Print("Nothing to do: %s", out.Text) }); err != nil || len(pending) == 0 || !j.Wait {
			return err
		}
		return problem.Outcome{Code: api.Missing}
	}
	c.Note("Rollout %d is already rolling out %s %s; continuing", open.ID, o.Component, o.Version)
	if err := importFile(ctx, c, o.Out); err != nil {
		return err
	}
	return awaitDeparture(ctx, c, v.Client, open, j.Wait)
}

// JobSchema identifies a JobResult.
const JobSchema = "starling.shipped/v1"

// JobResult is the output of "starling ship" with a credential.
type JobResult struct {
	Schema string `json:"schema"`
	// Safe is true if the swarm needs nothing more from the job.
	Safe bool   `json:"safe_to_leave"`
	Text string `json:"text"`
	// Rollout is absent if the release was already active.
	Rollout *node.RolloutView `json:"rollout,omitempty"`
}

// departureInterval is the minimum time between two checks of whether it is safe to leave. Each
// check queries other members.
const departureInterval = time.Second

// errEnough ends the watch of a rollout that continues.
var errEnough = errors.New("the job has waited long enough")

// A departureWatch follows a job's rollout.
type departureWatch struct {
	cl       *api.Client
	progress *follow.Watcher
	toEnd    bool // --wait

	rollout   *node.RolloutView
	departure *node.Departure
	checked   time.Time
}

// awaitDeparture follows a rollout until it is safe to leave or, if toEnd is set, until the rollout
// has ended or is held. It prints the result, and returns the error that sets the exit code.
func awaitDeparture(ctx context.Context, c *cli.Env, cl *api.Client, r *node.RolloutView, toEnd bool) error {
	w := &departureWatch{cl: cl, progress: follow.NewSideWatcher(c, cl), toEnd: toEnd, rollout: r, departure: &node.Departure{Text: "no other member has reported a complete copy yet"}}
	last, err := operator.Watch(ctx, cl, r.ID, nil, func(s *node.Status, r *node.RolloutView) error { return w.observe(ctx, s, r) })
	if err == nil {
		w.rollout, err = last, w.check(ctx)
	}
	switch {
	case err == nil || errors.Is(err, errEnough):
		return w.report(c)
	case ctx.Err() == nil:
		return err
	case w.departure.Safe:
		return problem.Ended(ctx, "stopped waiting, and rollout %d continues without this job: %s", r.ID, w.rollout.Text)
	}
	return problem.Ended(ctx, "stopped before it was safe to leave, so rollout %d may stall: %s", r.ID, w.departure.Text)
}

// observe shows a change of the rollout, and returns errEnough when the job may end.
func (w *departureWatch) observe(ctx context.Context, s *node.Status, r *node.RolloutView) error {
	w.rollout = r
	if err := w.progress.Show(ctx, s, r); err != nil {
		return err
	}
	if w.abandoned() && !w.toEnd {
		return errEnough
	}
	if time.Since(w.checked) < departureInterval {
		return nil
	}
	if err := w.check(ctx); err != nil {
		return err
	}
	if w.departure.Safe && (!w.toEnd || r.StatusValue() == order.Held) {
		return errEnough
	}
	return nil
}

func (w *departureWatch) check(ctx context.Context) error {
	d, err := w.cl.Departure(ctx)
	if err == nil {
		w.departure, w.checked = d, time.Now()
	}
	return err
}

// abandoned reports whether the rollout will never complete, so that no robot needs its images.
func (w *departureWatch) abandoned() bool {
	r := w.rollout
	return r.StatusValue() == order.RollingOff || r.Final && r.StatusValue() != order.Finished
}

func (w *departureWatch) report(c *cli.Env) error {
	r := w.rollout
	out := &JobResult{Schema: JobSchema, Safe: w.departure.Safe || w.abandoned(), Text: w.departure.Text, Rollout: r}
	if w.abandoned() {
		out.Text = r.Text
	}
	if err := c.Result(out, func() {
		c.Print("%s", r.Text)
		switch {
		case w.abandoned():
			follow.HintNext(c, r)
		case out.Safe:
			c.Print("Safe to leave: %s", out.Text)
		default:
			c.Print("warning: the pending robots may be unable to download the release: %s", out.Text)
		}
	}); err != nil {
		return err
	}
	switch {
	case w.abandoned():
		return problem.Outcome{Code: api.Halted}
	case out.Safe && !w.toEnd && r.StatusValue() != order.Held:
		return nil
	}
	return follow.OutcomeOf(r)
}
