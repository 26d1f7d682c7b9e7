package intervene

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/operator"
)

// ControlProgram sends a command for a program or its update lock to another robot, and prints the result.
func ControlProgram(ctx context.Context, c *cli.Env, q operator.ProgramRequest) error {
	v, err := connectFor(ctx, c, q)
	if err != nil {
		return err
	}
	result, err := sendCommand(ctx, v, q)
	if err != nil {
		return err
	}
	return c.Result(result, func() { printOutcome(c, true, result.Text, result.Next) })
}

func connectFor(ctx context.Context, c *cli.Env, q operator.ProgramRequest) (*operator.Operator, error) {
	v, err := c.Connect(ctx)
	if err == nil && q.Action == control.Permit && v.Status.Halted {
		c.Warn("updates are frozen (%s), and a permit does not override the freeze", v.Status.Halt)
	}
	if err == nil && q.Action == control.Rollback {
		for _, r := range v.Status.Open() {
			if q.Component == "" || q.Component == r.Component {
				c.Warn("rollout %d is in progress; a robot that leaves its release counts as a failure, which can hold or roll back the whole rollout", r.ID)
			}
		}
	}
	return v, err
}

func sendCommand(ctx context.Context, v *operator.Operator, q operator.ProgramRequest) (*node.ProgramResult, error) {
	result, err := v.ControlProgram(ctx, q)
	if cause.Of(err).Code != cause.OlderMember {
		return result, err
	}
	p := *problem.Of(err)
	switch {
	case q.Action.OnLock():
		p.Next = fmt.Sprintf("an older version accepts permits only locally; log in to %s and run: sudo starling lock %s", q.Robot, q.Action)
	case q.To != "":
		p.Next = fmt.Sprintf("nothing has changed; update Starling on %[1]s, or return it to its previous release: starling rollback --only %[1]s", q.Robot)
	case q.Action == control.Rollback:
		p.Next = fmt.Sprintf("nothing has changed; log in to %s and run: sudo starling rollback --local", q.Robot)
	}
	return nil, &p
}

// ProgramResultsSchema is the schema of ProgramResults.
const ProgramResultsSchema = "starling.program-results/v1"

// ProgramResults is the JSON output of a command for several robots.
type ProgramResults struct {
	Schema  string          `json:"schema"`
	Action  control.Action  `json:"action"`
	Results []programResult `json:"results"`
}

// A programResult is the outcome of a command on one robot.
type programResult struct {
	Node      member.ID       `json:"node"`
	Component string          `json:"component"` // empty if it was not named and the command was not carried out
	Outcome   control.Outcome `json:"outcome"`   // done, refused, failed, pending, unreachable or skipped
	Code      api.Code        `json:"code"`
	Text      string          `json:"text"`
	Next      string          `json:"next"`
}

// The outcomes for robots that have sent no result.
const (
	unreachable control.Outcome = "unreachable"
	skipped     control.Outcome = "skipped"
)

// ControlPrograms is like ControlProgram for the selected robots, of which at most batch execute the
// command at once. It continues after a refusal and past offline robots. It skips the remaining robots
// if a restart or a rollback has broken a program that was running, because they may share the cause.
func ControlPrograms(ctx context.Context, c *cli.Env, q operator.ProgramRequest, selector operator.Selector, batch int) error {
	v, err := connectFor(ctx, c, q)
	if err != nil {
		return err
	}
	robots, err := selectRobots(ctx, v, selector, q.Action)
	if err != nil {
		return err
	}
	if question := confirmation(q, robots, len(selector.Labels) > 0, batch); question != "" {
		if err := c.Confirm(question); err != nil {
			return err
		}
	}
	key, err := v.Keys.Signer() // once, because it may prompt
	if err != nil {
		return err
	}
	v.Keys = operator.StaticKey(key)

	results, skip := make([]programResult, 0, len(robots)), ""
	for group := range slices.Chunk(robots, batch) {
		out := make([]programResult, len(group))
		var sending sync.WaitGroup
		for i := range group {
			if out[i] = (programResult{Node: group[i].ID, Component: q.Component}); skip == "" {
				sending.Go(func() { out[i].send(ctx, v, q, &group[i]) })
			} else {
				out[i].Outcome, out[i].Code, out[i].Text = skipped, api.Failed, fmt.Sprintf("%s was skipped, because %s", group[i].ID, skip)
			}
		}
		sending.Wait()
		for i := range out {
			if !c.JSON {
				printOutcome(c, out[i].Outcome == control.Done, out[i].Text, out[i].Next)
			}
			if (q.Action == control.Restart || q.Action == control.Rollback) && out[i].Outcome == control.Failed && wasRunning(&group[i], q.Component) {
				skip = fmt.Sprintf("the program on %s was running before its %s failed", group[i].ID, q.Action)
			}
		}
		if results = append(results, out...); ctx.Err() != nil {
			skip = "the command was interrupted or timed out"
		}
	}
	code := combinedCode(results)
	if code != api.Done && ctx.Err() != nil {
		code = api.ProblemOf(ctx.Err()).Code
	}
	return cli.Verdict(c, ProgramResults{ProgramResultsSchema, q.Action, results}, code == api.Done, code, func() { printSummary(c, results) })
}

// selectRobots returns the selected robots. An unknown name is an error, so that nothing has changed yet.
func selectRobots(ctx context.Context, v *operator.Operator, selector operator.Selector, a control.Action) ([]node.NodeView, error) {
	purpose := "--only"
	if len(selector.Names) > 0 {
		purpose = "cannot " + a.Verb()
	}
	selected, err := v.Swarm().Select(purpose, selector)
	if err != nil {
		return nil, err
	}
	all, err := v.Client.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	robots := slices.DeleteFunc(all.Nodes, func(n node.NodeView) bool { return !selected.Has(int(n.Index)) })
	slices.SortFunc(robots, func(a, b node.NodeView) int { return cmp.Compare(a.ID, b.ID) })
	return robots, nil
}

// confirmation returns the question before several programs are interrupted at once, stopped without
// having been named, or rolled back. It is empty for other commands.
func confirmation(q operator.ProgramRequest, robots []node.NodeView, byLabel bool, batch int) string {
	names := lists.Map(robots, func(n node.NodeView) string { return string(n.ID) })
	const maxNamed = 10
	list := fmt.Sprintf("%s (%s)", human.Count(len(names), "robot"), human.JoinFirst(names, maxNamed, ", "))
	switch batch = min(batch, len(names)); {
	case q.Action == control.Rollback:
		return fmt.Sprintf("Roll back %s to %s?", list, cmp.Or(q.To, "the previous release"))
	case q.Action == control.Stop && byLabel:
		return fmt.Sprintf("Stop the program on %s?", list)
	case q.Action == control.Restart && batch > 1:
		return fmt.Sprintf("Restart the program on %s, %d at a time?", list, batch)
	}
	return ""
}

// wasRunning reports whether a robot's program was running. An empty name selects its only program.
func wasRunning(n *node.NodeView, component string) bool {
	return slices.ContainsFunc(n.Reports, func(r node.ReportView) bool {
		return r.Program == member.ProgramRunning && (r.Component == component || component == "" && r.Component != manifest.AgentComponent)
	})
}

// send fills in the result of the command on one robot. It does not wait for the timeout of a robot that
// is known to be offline.
func (r *programResult) send(ctx context.Context, v *operator.Operator, q operator.ProgramRequest, n *node.NodeView) {
	if why := n.DescribeLostRelays(); why != "" {
		r.Outcome, r.Code, r.Text = unreachable, api.Partly, fmt.Sprintf("%s has not received the command, because %s", n.ID, why)
		r.Next = "check the power and the network connection of the relay, then run the command again"
		return
	}
	if p := n.Presence(); p == node.PresenceOffline || p == node.PresenceShutDown {
		r.Outcome, r.Code, r.Text = unreachable, api.Partly, fmt.Sprintf("%s is %s, and has not received the command", n.ID, p)
		return
	}
	q.Robot = n.ID
	result, err := sendCommand(ctx, v, q)
	if err == nil {
		r.Component, r.Outcome, r.Code, r.Text, r.Next = result.Component, result.Outcome, api.Done, result.Text, result.Next
		return
	}
	p := problem.Display(problem.Of(err))
	r.Code, r.Text, r.Next = p.Code, legacy.WithoutPackages(p.Reason), p.Next
	switch p.Code {
	case api.Partly:
		r.Outcome = unreachable
	case api.Missing:
		r.Outcome = control.Pending
	case api.Refused, api.Usage:
		r.Outcome = control.Refused
	default:
		r.Outcome = control.Failed
	}
	if why := cause.Of(err); why.Code == cause.MemberRefused {
		r.Text = fmt.Sprintf("%s refused: %s", n.ID, why.Detail)
	}
}

// printOutcome prints the outcome on one of several robots, as a result or as an error, and its hint.
func printOutcome(c *cli.Env, succeeded bool, text, next string) {
	if succeeded {
		if c.Print("%s", text); next != "" {
			c.Hint("%s", next)
		}
	} else if fmt.Fprintf(c.Err, "error: %s\n", plain.Message(text)); next != "" {
		fmt.Fprintf(c.Err, "hint: %s\n", plain.Message(next))
	}
}

// combinedCode returns the code of the most serious result: a failure, then a refusal, then a paused trial,
// then an unreachable robot.
func combinedCode(results []programResult) api.Code {
	for _, o := range []control.Outcome{control.Failed, control.Refused, control.Pending, unreachable, skipped} {
		if i := slices.IndexFunc(results, func(r programResult) bool { return r.Outcome == o }); i >= 0 {
			return results[i].Code
		}
	}
	return api.Done
}

// printSummary lists all robots that have not carried out the command, in the syntax of --only.
func printSummary(c *cli.Env, results []programResult) {
	robots := map[control.Outcome][]string{}
	for _, r := range results {
		robots[r.Outcome] = append(robots[r.Outcome], string(r.Node))
	}
	text := fmt.Sprintf("succeeded on %d of %s", len(robots[control.Done]), human.Count(len(results), "robot"))
	for _, o := range []control.Outcome{control.Failed, control.Refused, control.Pending, unreachable, skipped} {
		if len(robots[o]) > 0 {
			text += fmt.Sprintf("; %s: %s", o, strings.Join(robots[o], ","))
		}
	}
	c.Print("%s", text)
}
