package intervene

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// Pin pins a robot to the release of a component that it runs. If clear is set, it removes the pin.
func Pin(ctx context.Context, c *cli.Env, id member.ID, component string, p member.Pin, clear bool) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	w, err := cl.Node(ctx, id)
	if err != nil {
		return err
	}
	if clear {
		return setPin(ctx, c, cl, id, component, "", fmt.Sprintf("%s is no longer pinned", id))
	}
	runs := ""
	for _, r := range w.Reports {
		if r.Component == component && r.Running != nil && (component != fleetconfig.Component || r.Running.Counter > 0) {
			runs = r.Running.Version
		}
	}
	switch {
	case runs == "":
		return problem.New(api.Refused, "starling node show "+string(id), "cannot pin %s: it has not reported a release of %s", id, component)
	case p.Version != "" && p.Version != runs:
		return problem.New(api.Refused, fmt.Sprintf("to use the previous release, first run: starling rollback --only %[1]s; to pin the current release: starling pin %[1]s", id),
			"cannot pin %s to %s: it runs %s %s, and a pin does not change the release", id, p.Version, component, runs)
	}
	p.Version = runs
	if excess := len(p.Label()) - member.MaxLabelBytes; excess > 0 { // the pin matters more than its reason
		p.Reason = strings.TrimSpace(human.Clip(p.Reason, len(p.Reason)-excess-len("..."))) + "..."
		c.Warn("--reason is shortened to %q, because a pin holds %d bytes, including its version and date", p.Reason, member.MaxLabelBytes)
	}
	if operator.MayIgnorePins(w) {
		c.Warn("%s runs an older version of Starling that may not support pins; until you update Starling there, %s may still install new releases", id, id)
	}
	return setPin(ctx, c, cl, id, component, p.Label(), fmt.Sprintf("%s is %s", id, p))
}

func setPin(ctx context.Context, c *cli.Env, cl *api.Client, id member.ID, component, label, text string) error {
	out, err := cl.SetLabels(ctx, id, map[string]string{member.PinLabel(component): label})
	if err != nil {
		return err
	}
	out.Text = text
	return c.Result(out, func() { c.Print("%s", text) })
}

const (
	// retryPollInterval is how often the command requests the state of a retry.
	retryPollInterval = time.Second
	// maxRetryRequests limits the concurrent requests to robots.
	maxRetryRequests = 16
	// maxRetrySilence is how long a robot may be unreachable during its retry, for example to reboot.
	maxRetrySilence = 10 * time.Minute
)

// RetryResults is the output of "node retry --json".
type RetryResults struct {
	Schema  string         `json:"schema"`
	Results []*retryResult `json:"results"`
}

// A retryResult is the outcome of a retry of one component of one robot.
type retryResult struct {
	Node      string          `json:"node"`
	Component string          `json:"component"`
	Release   string          `json:"release"`
	State     node.RetryState `json:"state"` // empty if the robot has not responded
	Code      api.Code        `json:"code"`
	Text      string          `json:"text"`
	Next      string          `json:"next"`

	phase    string
	repair   bool      // the retry restores modified files
	answered time.Time // when the robot last responded
}

// Retry requests the retries, waits for their results unless detach is set, and prints them.
func Retry(ctx context.Context, c *cli.Env, cl *api.Client, robots []string, component string, detach bool) error {
	robots = slices.Compact(slices.Sorted(slices.Values(robots)))
	started := make([][]*retryResult, len(robots))
	concurrently(len(robots), func(i int) { started[i] = startRetry(ctx, cl, robots[i], component) })
	results := slices.Concat(started...)
	if !detach {
		awaitRetries(ctx, c, cl, results)
	}
	code := api.Done
	for _, r := range results {
		if r.State == node.RetryWaiting && detach {
			r.Code = api.Done
		}
		if code == api.Done {
			code = r.Code
		}
	}
	return cli.Verdict(c, RetryResults{Schema: "starling.retry-results/v1", Results: results}, code == api.Done, code, func() { printRetries(c, results) })
}

// concurrently calls f for each index below n, at most maxRetryRequests at a time.
func concurrently(n int, f func(int)) {
	var g errgroup.Group
	g.SetLimit(maxRetryRequests)
	for i := range n {
		g.Go(func() error { f(i); return nil })
	}
	_ = g.Wait() // f returns no errors
}

// startRetry requests a retry from one robot. It omits the components that have not failed, unless
// there are no others.
func startRetry(ctx context.Context, cl *api.Client, robot, component string) []*retryResult {
	s, err := cl.Retry(ctx, member.ID(robot), component)
	if err != nil {
		p := problem.Of(err)
		reason := legacy.WithoutPackages(p.Reason)
		if why := cause.Of(err); why.Detail != "" { // a refusal
			reason = strings.Join(append(why.Robots, why.Detail), ": ")
		}
		return []*retryResult{{Node: robot, Component: component, Code: p.Code, Text: "cannot retry: " + reason, Next: p.Next}}
	}
	var concerned, others []*retryResult
	for _, sc := range s.Components {
		r := &retryResult{Node: robot}
		r.update(sc)
		switch {
		case sc.Accepted, r.repair:
			concerned = append(concerned, r)
		case sc.State == node.RetryCurrent && sc.Component == fleetconfig.Component && component == "": // the results of the programs suffice
		case sc.State == node.RetryCurrent:
			r.Code, r.Next = api.Refused, sc.Next
			r.Text = strings.TrimSuffix(fmt.Sprintf("nothing to retry: %s already has its target release %s %s; %s", robot, sc.Component, sc.Release, sc.Reason), "; ")
			others = append(others, r)
		case sc.State == node.RetryRefused && sc.Phase != member.Reverted.String():
			others = append(others, r)
		default:
			concerned = append(concerned, r)
		}
	}
	if len(concerned) == 0 {
		return others
	}
	return concerned
}

// update sets the result from the robot's response.
func (r *retryResult) update(s node.RetryComponent) {
	if !r.repair { // after a repair, the response is about the active release, which may be another one
		r.Release = s.Release
	}
	r.Component, r.State, r.Next, r.phase, r.answered = s.Component, s.State, s.Next, s.Phase, time.Now()
	if r.repair = r.repair || s.Phase == node.RepairPhase; r.repair {
		r.updateRepair(s)
		return
	}
	release, reason := strings.TrimSpace(s.Component+" "+s.Release), s.Reason
	switch s.State {
	case node.RetryUpdating:
		r.Code, r.Text, r.Next = api.Done, fmt.Sprintf("%s is retrying %s", r.Node, release), "starling node show "+r.Node
	case node.RetryCurrent:
		r.Code, r.Text, r.Next = api.Done, fmt.Sprintf("%s has passed the trial and committed %s", r.Node, release), ""
	case node.RetryWaiting:
		r.Code, r.Text = api.Missing, fmt.Sprintf("%s is waiting to retry %s: %s", r.Node, release, reason)
	case node.RetryFailed:
		r.Code, r.Text = api.Failed, fmt.Sprintf("%s failed again on %s: %s", release, r.Node, reason)
	default:
		r.Code, r.Text = api.Refused, fmt.Sprintf("cannot retry %s on %s: %s", release, r.Node, reason)
	}
}

// updateRepair is the part of update for a robot that restores modified files.
func (r *retryResult) updateRepair(s node.RetryComponent) {
	release := r.Component + " " + r.Release
	switch {
	case s.Phase != node.RepairPhase:
		r.State, r.Code, r.Text, r.Next = node.RetryCurrent, api.Done, fmt.Sprintf("%s has restored the files of %s", r.Node, release), ""
	case s.State == node.RetryUpdating:
		r.Code, r.Text, r.Next = api.Done, fmt.Sprintf("%s is restoring the files of %s", r.Node, release), "starling node show "+r.Node
	case s.State == node.RetryFailed:
		r.Code, r.Text = api.Failed, fmt.Sprintf("the repair of %s on %s has failed: %s", release, r.Node, s.Reason)
	default:
		r.Code, r.Text = api.Refused, fmt.Sprintf("cannot repair %s on %s: %s", release, r.Node, s.Reason)
	}
}

func (r *retryResult) pending() bool { return r.State == node.RetryUpdating && r.Code == api.Done }

// poll requests the state of a pending retry.
func (r *retryResult) poll(ctx context.Context, cl *api.Client) {
	s, err := cl.RetryStatus(ctx, member.ID(r.Node), r.Component)
	switch {
	case err == nil && len(s.Components) == 1:
		r.update(s.Components[0])
	case ctx.Err() != nil:
		r.Code, r.Text = api.ProblemOf(ctx.Err()).Code, fmt.Sprintf("stopped waiting; %s continues to retry %s %s", r.Node, r.Component, r.Release)
	case time.Since(r.answered) > maxRetrySilence:
		r.Code, r.Text = api.Partly, fmt.Sprintf("%s has not responded for %s during its retry of %s %s", r.Node, maxRetrySilence, r.Component, r.Release)
	}
}

// awaitRetries polls the robots until no retry is pending, and prints each change of phase.
func awaitRetries(ctx context.Context, c *cli.Env, cl *api.Client, results []*retryResult) {
	shown := map[*retryResult]string{}
	for {
		pending := lists.Filter(results, (*retryResult).pending)
		if len(pending) == 0 {
			return
		}
		for _, r := range pending {
			if shown[r] != r.phase && !c.JSON {
				shown[r] = r.phase
				if r.repair {
					c.Note("%s", r.Text)
				} else {
					c.Note("%s: %s", r.Text, r.phase)
				}
			}
		}
		async.Sleep(ctx, retryPollInterval) // poll records an interrupt
		concurrently(len(pending), func(i int) { pending[i].poll(ctx, cl) })
	}
}

func printRetries(c *cli.Env, results []*retryResult) {
	for _, r := range results {
		printOutcome(c, r.Code == api.Done || r.State == node.RetryWaiting, r.Text, r.Next)
	}
}
