package diagnostics

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/logs"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// LogsProtocol, on the bulk host, requests a page of a member's logs. The response is
	// compressed.
	LogsProtocol = "/starling/logs/1"
	// releaseLogsProtocol is like LogsProtocol, but the request starts with the digest of LogsRequest.Release.
	releaseLogsProtocol = "/starling/logs/2"
	maxLogsRequestBytes = logs.MaxRequestBytes
	// OperatorsOnly is the refusal that a member sends when a node other than an operator requests
	// its logs.
	OperatorsOnly = "logs may contain secrets, so only an operator's node may request them from another member"
)

// Logs returns a page of the output of the programs and the daemon. Local logs are available even
// before the node has joined. An operator node may also query any member. The daemon's log is
// available only if the node logs through daemon.Logger.
func (rd *Records) Logs(ctx context.Context, q *model.LogsRequest) (*model.Logs, error) {
	if err := q.Check(); err != nil {
		return nil, fmt.Errorf("%w: %w", nodeerr.ErrRequest, err)
	}
	m, err := rd.authorizedTarget(q.Node)
	if err != nil {
		return nil, err
	}
	a, from := &model.Logs{}, rd.Cluster.ID()
	if m == nil {
		a = rd.readLogs(ctx, q)
	} else {
		from = m.ID
		data, err := requestLogs(ctx, rd.RPC, m, *q)
		if err != nil {
			return nil, err
		}
		if err := unpackLogs(&rd.RPC.Packer, data, a); err != nil {
			return nil, rpc.InvalidResponse(from, err)
		}
	}
	if a.Refusal != "" {
		return nil, rpc.Refused(from, a.Refusal)
	}
	a.Schema, a.Node, a.PauseMillis = model.LogsSchema, string(from), rd.Cluster.Timing.Retry.Milliseconds()/2
	return a, nil
}

// bulkCaller sends requests to members.
type bulkCaller interface {
	CallBulk(ctx context.Context, m *member.Member, protocol string, request []byte, limit int) ([]byte, error)
}

// requestLogs returns a member's response to q. An older member responds with the output of all releases.
func requestLogs(ctx context.Context, client bulkCaller, m *member.Member, q model.LogsRequest) ([]byte, error) {
	q.Format = logs.Format
	request, limit := canonical.Encode(q), join.MaxPackedBytes(logs.MaxResponseBytes)
	if !q.Release.IsZero() {
		data, err := client.CallBulk(ctx, m, releaseLogsProtocol, append(q.Release[:], request...), limit)
		if !errors.Is(err, nodeerr.ErrNotSpoken) {
			return data, err
		}
	}
	return client.CallBulk(ctx, m, LogsProtocol, request, limit)
}

// unpackLogs decodes and sanitises a member's response. The member is not trusted to have sanitised
// it.
func unpackLogs(packer *join.Packer, answer []byte, a *model.Logs) error {
	data, err := packer.Unpack(answer, logs.MaxResponseBytes)
	if err != nil {
		return err
	}
	return errors.Join(canonical.DecodeFormat(data, logs.MaxResponseBytes, "logs", logs.Format, a), a.Tidy())
}

// handleLogs responds with a page of logs, or with a refusal if the peer is not an operator.
func (rd *Records) handleLogs(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	return rd.handleReleaseLogs(ctx, peer, append(make([]byte, manifest.DigestBytes), request...))
}

// handleReleaseLogs is handleLogs for releaseLogsProtocol.
func (rd *Records) handleReleaseLogs(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	if len(request) < manifest.DigestBytes {
		return nil, errors.New("the request for logs lacks the release's digest")
	}
	release, request := manifest.Digest(request), request[manifest.DigestBytes:]
	a := &model.Logs{Format: logs.Format, Refusal: OperatorsOnly}
	if rd.Cluster.IsPerson(peer) {
		var q model.LogsRequest
		if err := errors.Join(canonical.DecodeFormat(request, logs.MaxRequestBytes, "logs", logs.Format, &q), q.Check()); err != nil {
			return nil, err
		}
		q.Release = release
		a = rd.readLogs(ctx, &q)
	}
	return rd.RPC.Packer.Pack(canonical.Encode(a))
}

// readLogs reads this machine's logs. Its timeout is shorter than the request's, so that a hanging
// log command can still be reported.
func (rd *Records) readLogs(ctx context.Context, q *model.LogsRequest) *model.Logs {
	ctx, cancel := context.WithTimeout(ctx, rd.Cluster.Timing.Call*2/3)
	defer cancel()
	var streams []logs.Stream
	if q.Daemon || !q.Program && q.Component == "" {
		s := logs.Stream{Name: model.DaemonLog, Elsewhere: "this node is embedded in an application; see that application's log"}
		if h, ok := rd.Log.Handler().(logs.Handler); ok {
			s = logs.Stream{Name: model.DaemonLog, Source: h.Ring}
		}
		streams = append(streams, s)
	}
	programs, has := len(streams), "none"
	for i, r := range rd.Programs.Components() {
		if has += ", " + r.Name(); i == 0 {
			has = r.Name()
		}
		if r.Name() != q.Component && (q.Component != "" || q.Daemon && !q.Program) {
			continue
		}
		s := logs.Stream{Name: r.Name()}
		if all := r.Logs(); len(all) > 0 {
			s.Source = logs.SourceFor(q, r.Name(), all)
		} else {
			s.Elsewhere = outputElsewhere(r.Output())
		}
		streams = append(streams, s)
	}
	if len(streams) == programs && (q.Component != "" || len(streams) == 0) {
		return &model.Logs{Format: logs.Format, Refusal: "no such component (available: " + has + ")"}
	}
	for i := range streams {
		streams[i].Secrets = rd.Cluster.Secrets.Redactor()
	}
	return logs.Read(ctx, q, streams)
}

// outputElsewhere returns the explanation for a component whose driver provides no log.
func outputElsewhere(output string) string {
	if output != "" {
		return "the output cannot be read remotely; on the robot, see: " + output
	}
	return "no output to show: the component contains only data, or its driver script handles the output"
}
