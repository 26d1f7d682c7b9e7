package bundle

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A fast build can fall between two writes of a download or a compiler, so that its file seems unchanged.
// The build therefore looks for processes that have a file open for writing.

const (
	// quietTime is how long a file that may have a writer must stay unchanged.
	quietTime = time.Second
	// Only the maxSuspects newest files are checked, if they were modified within suspectTime. A file that is
	// being written is among them, and opening all files would double the time of a cached build.
	maxSuspects = 100
	suspectTime = time.Hour
)

// A writerState describes whether another process has a file open or mapped for writing.
type writerState int

const (
	writerUnknown writerState = iota
	noWriter
	hasWriter
)

// checkWriters records a fault for each file that is still being written, and a warning for the files that
// are open for writing but do not change. It may wait for quietTime.
func (f *directorySource) checkWriters(t *tree) error {
	suspects := f.newest(time.Now())
	suspects = slices.DeleteFunc(suspects, func(s seenFile) bool { return f.writerOf(s) == noWriter })
	if len(suspects) == 0 {
		return nil
	}
	select {
	case <-time.After(min(quietTime, time.Until(time.Unix(0, suspects[0].modified).Add(quietTime)))):
	case <-t.ctx.Done():
		return context.Cause(t.ctx)
	}
	var open []string
	for _, s := range suspects {
		if now, err := f.stat(s.path); err != nil || stateOf(&now) != s.fileState {
			t.faults.add(beingWritten, s.path, "")
		} else if f.writerOf(s) == hasWriter {
			open = append(open, t.displayPath(s.path))
		}
	}
	if len(open) > 0 {
		t.openFiles = []Warning{{Name: open[0], What: "is open for writing in another process, so it may be incomplete" + andMore(open),
			Advice: "wait until that process has finished, or add the file to " + IgnoreFile}}
	}
	return nil
}

// newest returns the files that may have a writer, starting with the most recently modified.
func (f *directorySource) newest(now time.Time) (recent []seenFile) {
	for _, s := range f.seen {
		if now.Sub(time.Unix(0, s.modified)).Abs() < suspectTime {
			recent = append(recent, s)
		}
	}
	slices.SortStableFunc(recent, func(a, b seenFile) int { return cmp.Compare(b.modified, a.modified) })
	return recent[:min(len(recent), maxSuspects)]
}

func (f *directorySource) writerOf(s seenFile) (state writerState) {
	f.withDescriptor(s.path, func(fd int) { state = writerOf(fd) })
	return state
}

// withDescriptor calls use with a descriptor of an unchanged file. It does nothing if the file cannot be
// opened, which the build reports when it reads the file.
func (f *directorySource) withDescriptor(entry string, use func(fd int)) {
	if file, err := f.open(&manifest.Entry{Path: entry}); err == nil {
		use(file.(*plainFile).fd)
		file.Close() // open for reading only
	}
}
