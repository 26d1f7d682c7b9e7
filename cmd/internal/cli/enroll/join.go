package enroll

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
	"github.com/starling-swarm/starling/node/join"
)

// JoinResult is the output of "starling join".
type JoinResult struct {
	Schema string `json:"schema"`
	Swarm  string `json:"swarm"`
	Node   string `json:"node"`
	Index  uint16 `json:"index"`
	Dir    string `json:"dir"`
	Config string `json:"config"`
	// Service is the systemd unit that runs the node, if join has set one up.
	Service string `json:"service,omitempty"`
	// Waits lists the services that may drive this robot. The node installs nothing until the user
	// adopts one of them or passes "--adopt none".
	Waits []string `json:"waits_for,omitempty"`
	// Pending is the reason why the service has not joined yet, or empty if the robot is a member.
	// While it is set, Node and Index have no meaning.
	Pending string `json:"pending,omitempty"`
	// HasSettings is set if a robot has joined a swarm that has settings.
	HasSettings bool `json:"-"`
}

// JoinedSchema is the schema of a JoinResult.
const JoinedSchema = "starling.join/v1"

// JoinOptions adapt Join.
type JoinOptions struct {
	AsNew     bool            // join as a new member; see LeaveSwarm
	Applicant *join.Applicant // the keys of an invited operator, or nil
}

// Join joins the swarm with the invite i. It runs a node that manages no components, and returns
// once that node has become a member.
func Join(ctx context.Context, c *cli.Env, cfg *config.Config, i *join.Invite, o JoinOptions) (*JoinResult, error) {
	if err := LeaveSwarm(c, cfg.Dir, o.AsNew); err != nil {
		return nil, err
	}
	c.Note("joining swarm %s through %s", i.Swarm, strings.Join(i.Addrs, " or "))
	c.Note("waiting until the operator's node admits this machine; the invite expires at %s", i.Expires.Local().Format("2006-01-02 15:04"))
	log := newJoinLog(c.Note)
	inner, stop := context.WithCancel(ctx)
	defer stop()
	in := make(chan *JoinResult, 1) // sent at most once, before inner is stopped
	var robot *node.Node
	err := daemon.Run(inner, cfg, slog.New(log), daemon.Options{Invite: i, Applicant: o.Applicant, JoinOnly: true, Started: func(n *node.Node) {
		robot = n
		go func() { // exits when the node is ready or stopped
			select {
			case <-n.Ready():
				v := n.View()
				settings := i.Role == member.Robot && v.Trust != nil && slices.ContainsFunc(v.Trust.Releases(), func(l trust.Listed) bool { return l.Component == fleetconfig.Component })
				in <- &JoinResult{Schema: JoinedSchema, Swarm: v.Swarm, Node: string(v.ID), Index: uint16(v.Self), HasSettings: settings}
				log.mute()
				stop()
			case <-inner.Done():
			}
		}()
	}})
	if err != nil {
		return nil, err
	}
	select {
	case out := <-in:
		NoteOtherName(c, cfg, out.Node)
		return out, nil
	default:
		again := "run the command again"
		if o.AsNew { // repeating --rejoin would create yet another member
			again += " without --rejoin"
		}
		return nil, notJoined(ctx, robot.Status(), log.cause(), i, again)
	}
}

// LeaveSwarm archives the machine's identity if asNew is set. The machine then joins as a new
// member.
func LeaveSwarm(c *cli.Env, dir string, asNew bool) error {
	if !asNew {
		return nil
	}
	kept, err := node.Leave(dir)
	if err == nil {
		c.Note("archived this machine's previous identity in %s", kept)
	}
	return err
}

// NoteOtherName prints a note if the new member did not get the name that it requested.
func NoteOtherName(c *cli.Env, cfg *config.Config, got string) {
	bare := *cfg
	bare.Base, bare.Join = true, ""
	wish, err := daemon.Config(&bare, nil)
	if err != nil || wish.Name == got {
		return
	}
	why := "another member is already named " + wish.Name
	if manifest.ValidName(wish.Name) && !strings.HasPrefix(got, wish.Name[:min(len(wish.Name), 27)]+"-") { // the name is not the requested one with a suffix
		why = "the invite replaces an existing robot"
	}
	c.Note("%s, so this robot is named %s; to rename it, set \"name\" in the configuration and restart the node", why, got)
}

// NotJoinedFor reports whether the node with status s has not joined for the given cause.
func NotJoinedFor(s *node.Status, code cause.Code) bool {
	return s.NotJoined != nil && s.NotJoined.Code == code
}

// notJoined returns the error for a join that timed out or was interrupted.
func notJoined(ctx context.Context, s *node.Status, why string, i *join.Invite, again string) error {
	if NotJoinedFor(s, cause.JoinAwaitsQuorum) && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return problem.New(api.NoQuorum, "start an offline voter (starling status on the operator's laptop lists them), or run on that laptop: starling voters set laptop; then "+again+"; the invite is still valid for this robot",
			"this machine has not joined swarm %s yet: %s", i.Swarm, join.Wait.Text())
	}
	why = cmp.Or(why, "no response from "+strings.Join(i.Addrs, " or "))
	first := "check that starling agent is running on the operator's laptop and is reachable"
	if NotJoinedFor(s, cause.JoinAwaitsOperator) {
		first = "switch on the operator's laptop, connect it to the network, and start starling agent there"
	}
	return problem.New(api.ProblemOf(ctx.Err()).Code, first+", then "+again+"; the invite is valid until "+i.Expires.Local().Format("2006-01-02 15:04"),
		"this machine has not joined swarm %s: %s", i.Swarm, why)
}

// A joinLog is a slog.Handler that prints the warnings of a joining node. It suppresses consecutive
// duplicates, and keeps the last warning for the final error.
type joinLog struct {
	slog.Handler // slog.DiscardHandler
	printf       func(format string, args ...any)

	mu    sync.Mutex // guards the fields below; never held while printing
	last  string
	quiet bool // the node has joined, so its shutdown warnings are irrelevant
}

func newJoinLog(printf func(format string, args ...any)) *joinLog {
	return &joinLog{Handler: slog.DiscardHandler, printf: printf}
}

// Enabled reports whether l is a warning or an error.
func (*joinLog) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }

// WithAttrs ignores the attributes, because the user only needs the cause.
func (j *joinLog) WithAttrs([]slog.Attr) slog.Handler { return j }

// WithGroup ignores the group.
func (j *joinLog) WithGroup(string) slog.Handler { return j }

// Handle prints the message with its cause and hint, unless it repeats the previous message.
func (j *joinLog) Handle(_ context.Context, r slog.Record) error {
	text, explanation, next, reported := r.Message, "", "", false
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "err":
			text += ": " + a.Value.String()
		case "explanation":
			explanation = a.Value.String()
		case "next":
			next = a.Value.String()
		case "profile": // the command has already printed this warning, with the file name
			reported = true
		}
		return true
	})
	text = cmp.Or(explanation, text) // the message and the error are written for the log
	j.mu.Lock()
	show := !j.quiet && !reported && text != j.last
	if show {
		j.last = text
	}
	j.mu.Unlock()
	if show {
		j.printf("  %s", text)
	}
	if show && next != "" {
		j.printf("  hint: %s", next)
	}
	return nil
}

// mute suppresses all further output.
func (j *joinLog) mute() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.quiet = true
}

// cause returns the last printed warning, or "" if there was none.
func (j *joinLog) cause() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.last
}

// secretsTimeout bounds the delay that the check for secrets adds to a command.
const secretsTimeout = 3 * time.Second

// activeSettings returns the active version of the settings, or "" if there is none.
func activeSettings(s *node.Status) string {
	for _, c := range s.Components {
		if c.Name == fleetconfig.Component && c.Active != nil {
			return c.Active.Version
		}
	}
	return ""
}

// HasSettings reports whether the swarm has an active version of the settings.
func HasSettings(s *node.Status) bool { return activeSettings(s) != "" }

// MayHaveSecrets reports whether the active settings contain secrets, or cannot be read. The result only
// selects a hint.
func MayHaveSecrets(ctx context.Context, cl *api.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, secretsTimeout)
	defer cancel()
	s, err := cl.Status(ctx)
	if err != nil || !HasSettings(s) {
		return false
	}
	data, err := cl.FleetConfig(ctx, activeSettings(s))
	if err != nil {
		return true
	}
	doc, err := fleetconfig.Decode(data)
	return err != nil || slices.ContainsFunc(doc.Entries, func(e fleetconfig.Entry) bool { return e.Secret != nil })
}

// HintSecrets tells the user of a robot that has joined how it gets its secrets.
func (r *JoinResult) HintSecrets(c *cli.Env) {
	if r.HasSettings {
		c.Hint("if the programs of %s use secrets, they wait until you run on the operator's laptop: starling config apply", r.Node)
	}
}
