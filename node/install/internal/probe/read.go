package probe

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/node/install/internal/command"
)

// maxSourceBytes is the size limit for HTTP and file sources. Commands are limited by MaxStdout.
const maxSourceBytes = 4 << 20

// A ReadFunc returns the output of a metric source and when it was written. The zero time means now.
type ReadFunc = func(context.Context) (data []byte, written time.Time, err error)

// Reader returns the function that reads p as a metric source, or nil if p cannot be read.
func Reader(p Prober) ReadFunc {
	if r, ok := p.(interface {
		read(context.Context) ([]byte, time.Time, error)
	}); ok {
		return r.read
	}
	return nil
}

// checkComplete returns data, the output of a metric source. If the output has reached limit bytes,
// it may have been truncated, so checkComplete also returns an error.
func checkComplete(data []byte, limit int, err error) ([]byte, time.Time, error) {
	if err == nil && len(data) >= limit {
		err = fmt.Errorf("the output is too large: it must be less than %d KiB", limit>>10)
	}
	return data, time.Time{}, err
}

func (p ExecProbe) read(ctx context.Context) ([]byte, time.Time, error) {
	data, err := p.run(ctx)
	return checkComplete(data, command.MaxStdout, err)
}

func (p HTTPProbe) read(ctx context.Context) ([]byte, time.Time, error) {
	data, err := p.get(ctx, maxSourceBytes)
	return checkComplete(data, maxSourceBytes, err)
}

func (c ContainerProbe) read(ctx context.Context) ([]byte, time.Time, error) {
	out := &command.Head{Max: command.MaxStdout}
	err := c.run(ctx, out, &command.Tail{Max: command.MaxStderr})
	return checkComplete(out.Data, command.MaxStdout, err)
}

func (p FileProbe) read(context.Context) ([]byte, time.Time, error) {
	in, err := os.OpenFile(p.Path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // opening a FIFO would otherwise block
	if err != nil {
		return nil, time.Time{}, err
	}
	defer in.Close()
	st, err := in.Stat()
	if err != nil {
		return nil, time.Time{}, err
	}
	if !st.Mode().IsRegular() {
		return nil, time.Time{}, fmt.Errorf("%s is not a regular file", p.Path)
	}
	if p.leadsToPrivate(st) {
		return nil, time.Time{}, fmt.Errorf("%s is a symlink to a file that is not world-readable: use the path of that file", p.Path)
	}
	data, err := io.ReadAll(io.LimitReader(in, maxSourceBytes))
	data, written, err := checkComplete(data, maxSourceBytes, err)
	if !strings.HasPrefix(p.Path, "/sys/") && !strings.HasPrefix(p.Path, "/proc/") { // the kernel generates these files on each read
		written = st.ModTime()
	}
	return data, written, err
}
