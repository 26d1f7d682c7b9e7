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
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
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
		c.Note("warning: %v", stopErr)
	}
	if removeErr := store.Remove(dir); removeErr != nil { // images have read-only directories
		c.Note("warning: cannot remove the temporary node, which holds the member's key: %v", removeErr)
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
		return j.resume(ctx, v, signed.Ref, open)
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
		j.c.Note("warning: ignoring --previous: %s", problem.Of(err).Reason)
	}
	return err == nil
}

// resume continues after an earlier job has started the rollout of the signed release. open is that
// rollout, or nil if it has completed. The earlier job may have had the only copy of the images.
func (j *job) resume(ctx context.Context, v *operator.Operator, signed manifest.Ref, open *node.RolloutView) error {
	c, o := j.c, j.flags
	j.importPrevious(ctx, v)
	if o.Built == nil {
		j.useSwarm(ctx, v)
		if _, err := releasebuild.Rebuild(ctx, c, j.args, o, signed); err != nil {
			return err
		}
	} else if o.Built.Ref() != signed {
		return releasebuild.AlreadySigned(o, signed)
	}
	if open == nil {
		out := &JobResult{Schema: JobSchema, Safe: true, Text: fmt.Sprintf("%s %s is already the active release", o.Component, o.Version)}
		return c.Result(out, func() { c.Print("Nothing to do: %s", out.Text) })
	}
	c.Note("Rollout %d is already rolling out %s %s; continuing", open.ID, o.Component, o.Version)
	if err := importFile(ctx, c, o.Out); err != nil {
		return err
	}
	return awaitDeparture(ctx, c, v.Client, open, j.Wait)
}
