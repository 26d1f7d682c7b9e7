package sight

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
)

// A recording is lines of JSON in gzip: a head with RecordingSchema, then one Change in each, the first
// of them whole. What is cut off at its end, as by a power cut, costs only what came after the last Flush.

const (
	// RecordingSchema is that of a recording's first line.
	RecordingSchema = "starling.recording/v1"
	// maxLineBytes bounds a line: a thousand members, whole. maxMembers bounds a frame.
	maxLineBytes, maxMembers = 32 << 20, 10_000
	// stillHere is how often a recording tells the time while nothing changes.
	stillHere = 10 * time.Second
)

var (
	// ErrNoRecording is returned for a file that does not begin as one.
	ErrNoRecording = errors.New("is no recording")
	// ErrCutOff is returned when a recording ends without its end, or is damaged: what came before is good.
	ErrCutOff = errors.New("is cut off")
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

// NewRecorder begins a recording.
func NewRecorder(w io.Writer) (*Recorder, error) {
	r := &Recorder{packer: gzip.NewWriter(w), unflushed: true}
	r.lines = json.NewEncoder(r.packer)
	return r, r.lines.Encode(recordingHead{RecordingSchema})
}

// Add writes a change, unless it says next to nothing. The first must be whole.
func (r *Recorder) Add(c *Change) error {
	if c.empty() && c.Time.Sub(r.last).Abs() < stillHere {
		return nil
	}
	r.last, r.unflushed = c.Time, true
	return r.lines.Encode(c)
}

// Flush hands all that was added to the writer.
func (r *Recorder) Flush() error {
	if !r.unflushed {
		return nil
	}
	r.unflushed = false
	return r.packer.Flush()
}

// Close ends the recording, and not the writer.
func (r *Recorder) Close() error { return r.packer.Close() }

// Read hands each change of a recording to take, until that fails. It may be unpacked.
func Read(file io.Reader, take func(*Change) error) error {
	in := bufio.NewReader(file)
	var text io.Reader = in
	if begins, _ := in.Peek(2); string(begins) == "\x1f\x8b" { // a file that cannot be read says so below
		z, err := gzip.NewReader(in)
		if err != nil {
			return fmt.Errorf("%w: %v", ErrNoRecording, err)
		}
		text = z
	}
	lines := bufio.NewScanner(text)
	lines.Buffer(nil, maxLineBytes)
	var head recordingHead
	if !lines.Scan() && lines.Err() != nil {
		if errors.Is(lines.Err(), bufio.ErrTooLong) {
			return fmt.Errorf("%w: its first line exceeds %d MiB", ErrNoRecording, maxLineBytes>>20)
		}
		return fmt.Errorf("%w: %v", ErrNoRecording, lines.Err())
	}
	if json.Unmarshal(bytes.TrimPrefix(lines.Bytes(), []byte("\ufeff")), &head) != nil || head.Schema != RecordingSchema {
		return fmt.Errorf("%w: it does not begin with the schema %s", ErrNoRecording, RecordingSchema)
	}
	var f *Frame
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
			return fmt.Errorf("%w at line %d: %v", ErrCutOff, n, err)
		}
		f = c.Apply(f)
		if err := take(c); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("%w: %v", ErrCutOff, err)
	}
	return nil
}

// check says why a change from a file cannot follow a frame, which may be nil.
func (c *Change) check(before *Frame) error {
	switch {
	case c.Time.IsZero() || c.Whole && c.Head == nil || slices.Contains(c.Members, nil):
		return errors.New("a part is missing")
	case before == nil && !c.Whole:
		return errors.New("the first frame is not whole")
	case len(c.Members) > maxMembers || before != nil && len(before.Members) > maxMembers:
		return fmt.Errorf("more than %d members", maxMembers)
	case c.Forecast != nil:
		return c.Forecast.check()
	}
	return nil
}
