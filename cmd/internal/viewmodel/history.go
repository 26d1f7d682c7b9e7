package viewmodel

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
)

const (
	// A block is sealed after blockChanges changes or blockMembers member entries. Finding a frame
	// requires decompressing one block.
	blockChanges, blockMembers = 512, 4000
	// maxEvents and maxRollouts limit a history. The oldest entries are dropped first.
	maxEvents, maxRollouts = 200_000, 64
)

// A History stores a sequence of frames, their events, and the curves of their rollouts. It
// supports one writer and any number of concurrent readers.
type History struct {
	limit int

	mu        sync.Mutex
	blocks    []block   // compressed, oldest first
	bytes     int       // total size of blocks
	open      []*Change // the current, uncompressed block; starts with a key frame
	members   int       // number of member entries in open
	now       *Frame
	changed   *async.Broadcast // wakes the readers when a frame is added
	events    []Event          // ordered by time
	curves    map[uint64]*Curves
	forecasts map[string]*Forecast // by plan digest
}

// A block is a sequence of changes as gzipped JSON lines. It starts with a key frame.
type block struct {
	from time.Time
	data []byte
}

// LiveHistoryBytes and PlayedHistoryBytes limit the compressed frames that the page's slider can
// reach, for a live swarm and for a recording.
const LiveHistoryBytes, PlayedHistoryBytes = 32 << 20, 1 << 30

// NewHistory returns a history that drops its oldest frames when their compressed size exceeds
// limit bytes.
func NewHistory(limit int) *History {
	return &History{limit: limit, changed: async.NewBroadcast(), curves: map[uint64]*Curves{}, forecasts: map[string]*Forecast{}}
}

// Add appends a change. The first change must be a key frame. If the change is dated before the
// previous frame, it gets the time of that frame.
func (h *History) Add(c *Change) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.now == nil && !c.KeyFrame {
		return errors.New("the first change is not a key frame")
	}
	f := c.Apply(h.now)
	if h.now != nil && f.Time.Before(h.now.Time) {
		f.Time = h.now.Time
	}
	if len(h.open) >= blockChanges || h.members >= blockMembers {
		if err := h.seal(); err != nil {
			return err
		}
	}
	kept := Diff(h.now, f)
	if len(h.open) == 0 {
		kept = Diff(nil, f)
	}
	if !kept.empty() {
		h.open, h.members = append(h.open, kept), h.members+len(kept.Members)
	}
	h.now = f
	h.addEvents(c.Events, f.Time)
	if c.Forecast != nil {
		h.forecasts[c.Forecast.Plan] = c.Forecast
	}
	h.updateCurves(f)
	h.changed.Wake()
	return nil
}

func (h *History) seal() error {
	var packed bytes.Buffer
	z, err := gzip.NewWriterLevel(&packed, gzip.BestSpeed)
	if err != nil {
		return err
	}
	lines := json.NewEncoder(z)
	for _, c := range h.open {
		err = errors.Join(err, lines.Encode(c))
	}
	if err = errors.Join(err, z.Close()); err != nil {
		return fmt.Errorf("compress frames: %w", err)
	}
	h.blocks, h.bytes = append(h.blocks, block{h.open[0].Time, bytes.Clone(packed.Bytes())}), h.bytes+packed.Len()
	h.open, h.members = nil, 0
	for h.bytes > h.limit {
		h.blocks, h.bytes = slices.Clone(h.blocks[1:]), h.bytes-len(h.blocks[0].data)
	}
	return nil
}

func (h *History) addEvents(events []Event, shown time.Time) {
	for _, e := range events {
		if shown.After(e.Time) && shown.Sub(e.Time) <= heartbeatInterval {
			e.Shown = shown
		}
		at := sort.Search(len(h.events), func(i int) bool { return h.events[i].Time.After(e.Time) })
		h.events = slices.Insert(h.events, at, e)
	}
	if len(h.events) > maxEvents {
		h.events = slices.Delete(h.events, 0, len(h.events)-maxEvents*9/10)
	}
}

func (h *History) updateCurves(f *Frame) {
	for i := range f.Head.Rollouts {
		r := &f.Head.Rollouts[i]
		if h.curves[r.ID] == nil {
			if len(h.curves) == maxRollouts {
				delete(h.curves, slices.Min(slices.Collect(maps.Keys(h.curves))))
			}
			h.curves[r.ID] = &Curves{Rollout: r.ID, Start: f.Time, plan: r.Plan, step: firstStep}
		}
		h.curves[r.ID].add(f, r)
	}
}

// Latest returns the newest frame, or nil if there is none, and a channel that is closed when the next
// frame is added.
func (h *History) Latest() (*Frame, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.now, h.changed.Next()
}

// Span returns the times of the oldest and the newest stored frame, or zero times if there are
// none.
func (h *History) Span() (from, to time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.now == nil:
		return from, to
	case len(h.blocks) > 0:
		return h.blocks[0].from, h.now.Time
	}
	return h.open[0].Time, h.now.Time
}

// From yields the frame that was current at the given time or, if there is no such frame, the
// oldest frame. It then yields all later frames that existed when From was called.
func (h *History) From(at time.Time) iter.Seq2[*Frame, error] {
	h.mu.Lock()
	blocks, open := h.blocks, h.open
	h.mu.Unlock()
	if len(open) > 0 && !open[0].Time.After(at) {
		blocks = nil
	}
	blocks = blocks[max(0, sort.Search(len(blocks), func(i int) bool { return blocks[i].from.After(at) })-1):]
	return func(yield func(*Frame, error) bool) {
		var f *Frame
		for i := 0; i <= len(blocks); i++ {
			changes, err := open, error(nil)
			if i < len(blocks) {
				changes, err = blocks[i].unpack()
			}
			if err != nil {
				yield(nil, err)
				return
			}
			for _, c := range changes {
				if f != nil && c.Time.After(at) && !yield(f, nil) {
					return
				}
				f = c.Apply(f)
			}
		}
		if f != nil {
			yield(f, nil)
		}
	}
}

func (b block) unpack() (all []*Change, err error) {
	z, err := gzip.NewReader(bytes.NewReader(b.data))
	if err != nil {
		return nil, err
	}
	for lines := json.NewDecoder(z); ; {
		c := &Change{}
		if err := lines.Decode(c); err == io.EOF {
			return all, nil
		} else if err != nil {
			return nil, fmt.Errorf("decompress frames: %w", err)
		}
		all = append(all, c)
	}
}

// Search finds the events that contain all words of query and are not later than the given time. It
// returns the matches, newest first, and their total number. The number of returned events does not
// exceed limit. If member is not empty, only the events of that member are searched.
func (h *History) Search(query, member string, until time.Time, limit int) (found []Event, total int) {
	words := strings.Fields(strings.ToLower(query))
	h.mu.Lock()
	defer h.mu.Unlock()
	found = []Event{}
	end := sort.Search(len(h.events), func(i int) bool { return h.events[i].Time.After(until) })
	for _, e := range slices.Backward(h.events[:end]) {
		if member != "" && e.Member != member {
			continue
		}
		if len(words) > 0 {
			text := strings.ToLower(e.Text + " " + e.Member + " " + e.Kind + " " + string(e.Mark))
			// search by a user: the page's search box
			if slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(text, w) }) {
				continue
			}
		}
		if total++; total <= limit {
			found = append(found, e)
		}
	}
	return found, total
}

// Curves returns the time series of a rollout, or nil if it is unknown.
func (h *History) Curves(rollout uint64) *Curves {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.curves[rollout] == nil {
		return nil
	}
	c := *h.curves[rollout]
	c.Points, c.Forecast = nonNil(c.Points), h.forecasts[c.plan]
	return &c
}
