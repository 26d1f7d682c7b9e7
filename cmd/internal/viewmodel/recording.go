package viewmodel

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A recording is a gzipped file of JSON lines. The first line holds RecordingSchema. Each further
// line is a Change, starting with a key frame. If the file is truncated, for example by a power
// cut, only the changes after the last Flush are lost.

const (
	// RecordingSchema is the schema in the first line of a recording.
	RecordingSchema = "starling.recording/v1"
	// maxLineBytes limits a line, and fits a key frame with a thousand members. maxMembers limits a
	// frame.
	maxLineBytes, maxMembers = 32 << 20, 10_000
	// heartbeatInterval is how often a recording stores a timestamp while nothing changes.
	heartbeatInterval = 10 * time.Second
)

var (
	// ErrNotRecording is returned for a file that does not start with a recording header.
	ErrNotRecording = errors.New("is not a recording")
	// ErrTruncated is returned for a truncated or damaged recording. The changes before the damage are
	// valid.
	ErrTruncated = errors.New("is truncated or damaged")
)

type recordingHead struct {
	Schema string `json:"schema"`
}

// A Recorder writes a recording. It is not safe for concurrent use.
type Recorder struct {
	packer    *gzip.Writer
	lines     *json.Encoder
	last      time.Time
	unflushed bool
}

// NewRecorder writes the header of a recording to w.
func NewRecorder(w io.Writer) (*Recorder, error) {
	r := &Recorder{packer: gzip.NewWriter(w), unflushed: true}
	r.lines = json.NewEncoder(r.packer)
	return r, r.lines.Encode(recordingHead{RecordingSchema})
}

// Add writes a change. Empty changes are written at most once per heartbeatInterval. The first
// change must be a key frame.
func (r *Recorder) Add(c *Change) error {
	if c.empty() && c.Time.Sub(r.last).Abs() < heartbeatInterval {
		return nil
	}
	r.last, r.unflushed = c.Time, true
	return r.lines.Encode(c)
}

// Flush writes all buffered changes to the underlying writer.
func (r *Recorder) Flush() error {
	if !r.unflushed {
		return nil
	}
	r.unflushed = false
	return r.packer.Flush()
}

// Close ends the recording. It does not close the underlying writer.
func (r *Recorder) Close() error { return r.packer.Close() }

// Read calls the given function for each change of a recording, and stops at the first error. It
// also accepts an uncompressed recording.
func Read(file io.Reader, take func(*Change) error) error {
	in := bufio.NewReader(file)
	var text io.Reader = in
	if begins, _ := in.Peek(2); string(begins) == "\x1f\x8b" { // a read error is reported below
		z, err := gzip.NewReader(in)
		if err != nil {
			return fmt.Errorf("%w: %v", ErrNotRecording, err)
		}
		text = z
	}
	lines := bufio.NewScanner(text)
	lines.Buffer(nil, maxLineBytes)
	var head recordingHead
	if !lines.Scan() && lines.Err() != nil {
		if errors.Is(lines.Err(), bufio.ErrTooLong) {
			return fmt.Errorf("%w: its first line exceeds %d MiB", ErrNotRecording, maxLineBytes>>20)
		}
		return fmt.Errorf("%w: %v", ErrNotRecording, lines.Err())
	}
	if json.Unmarshal(bytes.TrimPrefix(lines.Bytes(), []byte("\ufeff")), &head) != nil || head.Schema != RecordingSchema {
		return fmt.Errorf("%w: it does not begin with the schema %s", ErrNotRecording, RecordingSchema)
	}
	var f, shown *Frame // as recorded, and as passed on
	for n := 2; lines.Scan(); n++ {
		if len(lines.Bytes()) == 0 {
			continue
		}
		c := &Change{}
		err := json.Unmarshal(lines.Bytes(), c)
		if err == nil {
			err = c.check(f)
		}
		if err != nil {
			return fmt.Errorf("%w at line %d: %v", ErrTruncated, n, err)
		}
		if f = c.Apply(f); f.Head.Verdict == "" && f.Head.SeenBy != "" { // recorded by an older build
			before := shown
			if shown = withAssessment(f, before); c.KeyFrame {
				before = nil
			}
			assessed := Diff(before, shown)
			c.Head, c.Members = assessed.Head, assessed.Members
		} else {
			shown = f
		}
		if err := take(c); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("%w: %v", ErrTruncated, err)
	}
	return nil
}

// check validates a change that was read from a file. It returns an error if c cannot be applied to
// the previous frame, which may be nil.
func (c *Change) check(before *Frame) error {
	switch {
	case c.Time.IsZero() || c.KeyFrame && c.Head == nil || slices.Contains(c.Members, nil):
		return errors.New("a required field is missing")
	case before == nil && !c.KeyFrame:
		return errors.New("the first frame is not a key frame")
	case len(c.Members) > maxMembers || before != nil && len(before.Members) > maxMembers:
		return fmt.Errorf("more than %d members", maxMembers)
	case c.Forecast != nil:
		return c.Forecast.check()
	}
	return nil
}

// recordedStates maps the presences in older recordings to gossip states.
var recordedStates = map[string]gossip.State{"online": gossip.Alive, "possibly unreachable": gossip.Suspect, "unreachable": gossip.Dead, "shut down": gossip.Left}

// withAssessment returns a copy of f with an assessment of its health. The recordings of older builds
// lack one, so it reconstructs the input from the frame. The copy shares its unchanged parts with the
// previous result (before), which may be nil.
func withAssessment(f, before *Frame) *Frame {
	head := *f.Head
	s, nodes := recordedStatus(&head), make([]node.NodeView, len(f.Members))
	for i, m := range f.Members {
		nodes[i] = recordedNode(m)
	}
	a := node.Assess(s, nodes)
	head.setHealth(a)
	if before == nil {
		before = &Frame{}
	}
	out, were := &Frame{Time: f.Time, Head: shared(&head, before.Head)}, byName(before.Members)
	for i, recorded := range f.Members {
		m := *recorded
		m.setHealth(&a.Members[i])
		out.Members = append(out.Members, shared(&m, were[m.Name]))
	}
	return out
}

func recordedStatus(h *Head) *node.Status {
	s := &node.Status{
		Joined: h.SeenBy != "", Swarm: h.Swarm, Halted: h.Frozen, IntermittentPower: h.IntermittentPower, Order: &node.OrderView{},
		Quorum: node.Quorum{OK: h.QuorumOK, Leader: "unrecorded"},
	}
	for _, p := range h.Problems {
		s.Warnings = append(s.Warnings, p.Warning)
	}
	for _, r := range h.Releases {
		switch name := recordedRelease(r.Component, r.Version); {
		case name == nil:
		case r.State == activeRelease:
			s.Components = append(s.Components, node.SwarmComponent{Name: r.Component, Active: name})
		case r.State == blockedRelease:
			s.Quarantine = append(s.Quarantine, *name)
		}
	}
	for _, r := range h.Rollouts {
		if !r.Final {
			s.Beside = append(s.Beside, node.RolloutView{ID: r.ID, Component: r.Component, Release: node.ReleaseName{Version: r.To}, Status: r.Status, Text: r.Text})
		}
	}
	return s
}

func recordedNode(m *Member) node.NodeView {
	w := node.NodeView{ID: member.ID(m.Name), Role: member.Operator.String()} // a base station has a warning if it is offline
	if m.Robot {
		w.Role = member.Robot.String()
	}
	if state, ok := recordedStates[m.Presence]; ok {
		w.State = state.String()
	}
	for _, p := range m.Programs {
		r := node.ReportView{Component: p.Component, Running: recordedRelease(p.Component, p.Runs), Release: recordedRelease(p.Component, p.Release), Phase: p.Phase, Program: p.State}
		if p.Mark == Failed {
			r.Result = member.Failed.String()
		}
		w.Reports = append(w.Reports, r)
	}
	return w
}

// recordedRelease names a release. Recordings have no digests, so it derives one from the name.
func recordedRelease(component, version string) *node.ReleaseName {
	if version == "" {
		return nil
	}
	return &node.ReleaseName{Component: component, Version: version, Digest: manifest.Sum([]byte(component + "/" + version))}
}
