package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/logs"
	"github.com/starling-swarm/starling/node/join"
)

const (
	// logsProtocol, on the bulk host, asks a member for a page of its logs; the answer is packed.
	logsProtocol        = "/starling/logs/1"
	maxLogsRequestBytes = logs.MaxRequestBytes
	// LogsSchema is that of Logs.
	LogsSchema = "starling.logs/v1"
	// operatorsOnly is what a member tells others who ask for its logs.
	operatorsOnly = "logs may hold secrets, and only an operator's node may ask another machine for them"
)

var (
	// ErrNoAnswer is returned when a member that was asked for its logs is off or out of reach: ask again.
	ErrNoAnswer = errors.New("does not answer")
	// ErrNotSpoken is returned when such a member does not take the question.
	ErrNotSpoken = errors.New("runs an older Starling, or is starting just now")
)

type (
	// LogsRequest asks a machine for its last lines, or for those after cursors.
	LogsRequest = logs.Request
	// Logs are a page of each log that was asked for.
	Logs = logs.Answer
	// LogPage is a page of one program's, or of the daemon's.
	LogPage = logs.Log
	// LogLine is one line, harmless in a terminal.
	LogLine = logs.Line
)

// Logs returns a page of what programs and daemon have printed: here, also before the node has joined, or
// on an operator's node at any member. The daemon's lines are there if Config.Log is daemon.Logger's.
func (n *Node) Logs(ctx context.Context, q *LogsRequest) (*Logs, error) {
	if err := q.Check(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRequest, err)
	}
	m, err := n.confidant(q.Node)
	if err != nil {
		return nil, err
	}
	a, from := &Logs{}, n.id()
	if m == nil {
		a = n.readLogs(ctx, q)
	} else {
		from = m.ID
		ask := *q
		ask.Format = logs.Format
		data, err := n.confide(ctx, m, logsProtocol, canonical.Encode(ask), join.MaxPackedBytes(logs.MaxAnswerBytes))
		if err != nil {
			return nil, err
		}
		if err := unpackLogs(&n.packer, data, a); err != nil {
			return nil, fmt.Errorf("%s has sent something else than logs: %s", from, logs.Clean(err.Error()))
		}
	}
	if a.Refusal != "" {
		return nil, fmt.Errorf("%w: %s says: %s", ErrRequest, from, a.Refusal)
	}
	a.Schema, a.Node, a.PauseMillis = LogsSchema, string(from), n.time.retry.Milliseconds()/2
	return a, nil
}

// unpackLogs reads a member's answer, which need not have been cleaned there.
func unpackLogs(packer *join.Packer, answer []byte, a *Logs) error {
	data, err := packer.Unpack(answer, logs.MaxAnswerBytes)
	if err != nil {
		return err
	}
	return errors.Join(canonical.DecodeFormat(data, logs.MaxAnswerBytes, "logs", logs.Format, a), a.Tidy())
}

// confidant is the member with this name, if this node may ask it for secrets; nil is this node itself.
func (n *Node) confidant(name string) (*member.Member, error) {
	if name == "" || name == string(n.id()) {
		return nil, nil
	}
	v := n.view()
	if v == nil || v.Roster == nil {
		return nil, ErrNotReady
	}
	m := v.Roster.ByID(member.ID(name))
	switch {
	case m == nil:
		var names []string
		for i := range v.Roster.Members {
			names = append(names, string(v.Roster.Members[i].ID))
		}
		if near := human.Nearest(name, names); near != "" && near != name {
			return nil, fmt.Errorf("%w: %q; %s is a member", ErrNoMember, name, near)
		}
		return nil, fmt.Errorf("%w: %q", ErrNoMember, name)
	case !n.isOperator(n.key()):
		return nil, fmt.Errorf("%w: %s", ErrNotOperator, operatorsOnly)
	}
	return m, nil
}

// isOperator reports whether the roster gives a key that role.
func (n *Node) isOperator(k envelope.Key) bool {
	m := n.keeper.View().Member(k)
	return m != nil && m.Role == member.Operator
}

// confide asks a confidant, and says in a person's words why it has not answered.
func (n *Node) confide(ctx context.Context, m *member.Member, protocol string, request []byte, limit int) ([]byte, error) {
	within, cancel := context.WithTimeout(ctx, n.time.call)
	defer cancel()
	data, err := n.bulk.Call(within, m.Key, protocol, request, limit)
	switch {
	case err == nil:
		return data, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, p2p.ErrRefused):
		return nil, fmt.Errorf("%s %w", m.ID, ErrNotSpoken)
	}
	n.log.Debug("member not asked", "member", m.ID, "err", err)
	return nil, fmt.Errorf("%s %w: it is off, out of reach, or its link is too slow", m.ID, ErrNoAnswer)
}

// answerLogs answers an operator's node.
func (n *Node) answerLogs(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	a := &Logs{Format: logs.Format, Refusal: operatorsOnly}
	if n.isOperator(peer) {
		var q LogsRequest
		if err := errors.Join(canonical.DecodeFormat(request, logs.MaxRequestBytes, "logs", logs.Format, &q), q.Check()); err != nil {
			return nil, err
		}
		a = n.readLogs(ctx, &q)
	}
	return n.packer.Pack(canonical.Encode(a))
}

// readLogs reads this machine's. A command that hangs leaves time to say so.
func (n *Node) readLogs(ctx context.Context, q *LogsRequest) *Logs {
	ctx, cancel := context.WithTimeout(ctx, n.time.call*2/3)
	defer cancel()
	var streams []logs.Stream
	if q.Daemon || !q.Program && q.Component == "" {
		s := logs.Stream{Name: logs.Daemon, Elsewhere: "an application runs this node, and has its log"}
		if h, ok := n.cfg.Log.Handler().(logs.Handler); ok {
			s = logs.Stream{Name: logs.Daemon, Source: h.Ring}
		}
		streams = append(streams, s)
	}
	programs, has := len(streams), "none"
	for i, r := range n.components {
		if has += ", " + r.Name(); i == 0 {
			has = r.Name()
		}
		if r.Name() != q.Component && (q.Component != "" || q.Daemon && !q.Program) {
			continue
		}
		s := logs.Stream{Name: r.Name()}
		if all := r.Logs(); len(all) > 0 {
			s.Source = logs.Of(all[0])
		} else {
			s.Elsewhere = outputElsewhere(r.Output())
		}
		streams = append(streams, s)
	}
	if len(streams) == programs && (q.Component != "" || len(streams) == 0) {
		return &Logs{Format: logs.Format, Refusal: "it has no such component; it has " + has}
	}
	return logs.Read(ctx, q, streams)
}

// outputElsewhere is what is said of a component whose driver names no log.
func outputElsewhere(output string) string {
	if output != "" {
		return "its output is not read from here; on the machine: " + output
	}
	return "Starling starts no program for it: it is data, or its driver decides where the output goes"
}
