package main

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"reflect"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/node"
)

// flushEvery is the wall-clock interval between flushes. It bounds how much of a recording is lost
// if the process is killed.
const flushEvery = time.Second

// A recording converts the snapshots of one run to frames and writes them to a file.
type recording struct {
	file     *os.File
	recorder *viewmodel.Recorder
	flushed  time.Time
	err      error // the first error; nothing is written after it

	converter   noteConverter
	frame       *viewmodel.Frame // the latest frame; nil before the first
	own         map[string]*node.OwnView
	queryErrors map[string]string
	courses     map[uint64]*node.Course
	started     map[uint64]time.Time
}

func newRecording(path string) (*recording, error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, usagef("cannot write %s: %w", path, err)
	}
	r := &recording{
		file: f, own: map[string]*node.OwnView{}, queryErrors: map[string]string{}, courses: map[uint64]*node.Course{}, started: map[uint64]time.Time{},
	}
	if r.recorder, err = viewmodel.NewRecorder(f); err == nil {
		err = r.recorder.Flush()
	}
	if err != nil {
		return nil, usagef("cannot write %s: %w", path, errors.Join(err, f.Close()))
	}
	return r, nil
}

// attach reads snapshots from a child that is about to start. Call wait after the child has exited.
func (r *recording) attach(child *exec.Cmd) (wait func(), err error) {
	in, out, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	child.ExtraFiles = []*os.File{out} // becomes snapshotFD
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.err = r.read(in)
		_, _ = io.Copy(io.Discard, in) // drain the pipe so that the run can finish
	}()
	return func() {
		err := out.Close()
		<-done
		r.err = errors.Join(r.err, err, in.Close())
	}, nil
}

// read records snapshots until the input ends. A truncated snapshot is not an error, because the
// run may have been interrupted.
func (r *recording) read(in io.Reader) error {
	for d := gob.NewDecoder(in); ; {
		var g snapshot
		if err := d.Decode(&g); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := r.add(&g); err != nil {
			return err
		}
	}
}

func (r *recording) add(g *snapshot) error {
	var f *viewmodel.Frame
	switch {
	case g.Look != nil:
		f = viewmodel.BuildFrame(r.complete(g), r.frame)
	case r.frame == nil: // the swarm is not bootstrapped yet
		return nil
	case g.Over:
		f = &viewmodel.Frame{Time: g.Time.UTC().Truncate(time.Millisecond), Head: r.frame.Head, Members: r.frame.Members}
	default:
		f = viewmodel.MarkStale(r.frame, g.Time, "all operator laptops and voters are offline")
	}
	c := viewmodel.Diff(r.frame, f)
	c.Events = r.converter.events(g.Notes)
	for i := range g.Events {
		if e, ok := viewmodel.EventOf(&g.Events[i], r.frame == nil); ok {
			if r.frame != nil && e.Time.Before(r.frame.Time) || e.Time.After(f.Time) { // the node's clock is wrong
				e.Time = f.Time
			}
			c.Events = append(c.Events, e)
		}
	}
	c.Events = append(c.Events, viewmodel.DeriveEvents(r.frame, f)...)
	if g.Over {
		c.Events = append(c.Events, viewmodel.Event{Time: f.Time, Kind: kindStory, Text: "the simulation ended"})
	}
	r.frame = f
	if err := r.recorder.Add(c); err != nil || time.Since(r.flushed) < flushEvery {
		return err
	}
	r.flushed = time.Now()
	return r.recorder.Flush()
}

// complete merges the state from earlier snapshots into the view of g, and returns that view.
func (r *recording) complete(g *snapshot) *viewmodel.Responses {
	l := g.Look
	restoreEmpty(reflect.ValueOf(l))
	for name := range l.Own {
		delete(r.queryErrors, name)
	}
	maps.Copy(r.own, l.Own)
	maps.Copy(r.queryErrors, l.OwnErrors)
	maps.Copy(r.courses, l.Courses)
	for _, e := range g.Events {
		if _, known := r.started[e.Rollout]; !known && e.Rollout > 0 && r.frame != nil && r.frame.Rollout(e.Rollout) == nil {
			if r.started[e.Rollout] = e.Time; e.Time.Before(r.frame.Time) || e.Time.After(g.Time) {
				r.started[e.Rollout] = g.Time
			}
		}
	}
	l.Own, l.OwnErrors, l.Courses, l.Started = r.own, r.queryErrors, r.courses, r.started
	return l
}

// restoreEmpty replaces nil slices and maps in v with empty ones. gob decodes empty slices and maps
// as nil, which JSON would then encode as null.
func restoreEmpty(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		restoreEmpty(v.Elem())
	case reflect.Struct:
		for _, f := range v.Fields() {
			if f.CanSet() {
				restoreEmpty(f)
			}
		}
	case reflect.Slice:
		if v.IsNil() {
			v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		}
		for i := range v.Len() {
			restoreEmpty(v.Index(i))
		}
	case reflect.Map:
		if v.IsNil() {
			v.Set(reflect.MakeMap(v.Type()))
		}
		for _, x := range v.Seq2() {
			if x.Kind() == reflect.Pointer {
				restoreEmpty(x)
			}
		}
	}
}

// end closes the recording and prints how to view it. verdict is the result of the run. If the
// recording is complete, end returns verdict unchanged. Otherwise the returned error reports that
// the recording is incomplete.
func (r *recording) end(messages io.Writer, verdict error) error {
	path := r.file.Name()
	if err := errors.Join(r.err, r.recorder.Close(), r.file.Close()); err != nil {
		if errors.Is(verdict, errRunsFailed) { // already printed, and it would suppress this error
			verdict = nil
		}
		return errors.Join(verdict, fmt.Errorf("the recording %s is incomplete: %w", path, err))
	}
	if r.frame == nil {
		plain.Fprintf(messages, "%s is empty: the run ended before the swarm was bootstrapped\n", path)
		return verdict
	}
	plain.Fprintf(messages, "to view this run: starling ui %s\n", human.ShellQuote(path))
	return verdict
}

// The event kinds that occur only in simulated runs.
const (
	kindFault   = "fault"
	kindStory   = "story"
	kindPromise = "promise" // an invariant violation
)

// A noteConverter converts the simulator's notes to timeline events.
type noteConverter struct {
	failed string // the last step error, to suppress repeats
}

func (t *noteConverter) events(notes []netsim.Note) (out []viewmodel.Event) {
	for _, n := range notes {
		e := viewmodel.Event{Time: netsim.Start.Add(n.At).Truncate(time.Millisecond), Kind: kindFault, Mark: viewmodel.Failed}
		switch n.Kind {
		case "fault":
			e.Text, e.Member = describeFault(n.About)
		case "fault-hits":
			e.Text, e.Member = n.Machine+" fails "+n.Text, n.Machine
		case "fault-over":
			e.Text, e.Member = describeFault(n.About)
			e.Text, e.Mark = e.Text+" ended", viewmodel.Done
		case "groups":
			groups := lists.Map(n.About.Groups, func(g []string) string { return strings.Join(g, ", ") })
			e.Text = "the network is partitioned into " + strings.Join(groups, " | ")
		case "boot":
			e.Text, e.Member, e.Mark = n.Machine+" "+n.Text, n.Machine, viewmodel.Done
		case "violation":
			e.Kind, e.Text = kindPromise, "invariant violated: "+n.Text
		case "step":
			t.failed, e.Kind, e.Member, e.Mark, e.Text = "", kindStory, n.Machine, "", n.Machine+": "+describeStep(n.About)
		case "gave-up":
			t.failed, e.Kind, e.Member, e.Text = "", kindStory, n.Machine, n.Machine+" abandons the step: "+describeStep(n.About)
		case "step-failed":
			if n.Text == t.failed {
				continue
			}
			t.failed, e.Kind, e.Member, e.Text = n.Text, kindStory, n.Machine, n.Machine+" cannot "+n.Text
		default: // the nodes report these events themselves
			continue
		}
		out = append(out, e)
	}
	return out
}

// describeFault returns a text such as "power cut of a, b". If the fault hits exactly one machine,
// it also returns that machine's name.
func describeFault(a *netsim.NoteSubject) (text, only string) {
	text = strings.ReplaceAll(a.Action, "_", " ")
	if len(a.Machines) == 0 {
		return text, ""
	}
	if len(a.Machines) == 1 {
		only = a.Machines[0]
	}
	return text + " of " + strings.Join(a.Machines, ", "), only
}

// describeStep returns a text such as "ship 1.1" or "halt (lunch)".
func describeStep(a *netsim.NoteSubject) string {
	switch {
	case a.Release != "":
		return a.Action + " " + a.Release
	case a.Reason != "":
		return a.Action + " (" + a.Reason + ")"
	}
	return a.Action
}
