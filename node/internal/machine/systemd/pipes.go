package systemd

import (
	"io"
	"os"
	"sync"
	"time"
)

// drainTimeout is how long processes that a command left behind may keep its output open.
const drainTimeout = time.Second

// pipes are the standard input, output and error of a command, in this order.
type pipes struct {
	ours, theirs [3]*os.File
	readers      sync.WaitGroup
}

// openPipes creates the pipes for a command's standard input, output and error. Until close is
// called, it copies the reader to the command's input, and the command's output to the two writers.
// Copy errors are ignored. They occur when the command does not read all input or leaves processes
// behind, and the command's exit status shows whether that matters.
func openPipes(in io.Reader, out, errOut io.Writer) (*pipes, error) {
	p := &pipes{}
	for i := range p.ours {
		var err error
		if p.ours[i], p.theirs[i], err = os.Pipe(); err != nil {
			p.close()
			return nil, err
		}
	}
	p.ours[0], p.theirs[0] = p.theirs[0], p.ours[0]
	go func() { // ends at EOF, or at the first write after close
		_, _ = io.Copy(p.ours[0], in)
		p.ours[0].Close()
	}()
	if out == errOut { // share one pipe, to preserve the order of the output
		p.theirs[2].Close()
		p.theirs[2] = p.theirs[1]
	}
	p.readers.Go(func() { _, _ = io.Copy(out, p.ours[1]) })
	p.readers.Go(func() { _, _ = io.Copy(errOut, p.ours[2]) })
	return p, nil
}

// close waits until all output is copied, and closes the pipes.
func (p *pipes) close() {
	for i := range p.ours {
		p.theirs[i].Close()
		_ = p.ours[i].SetDeadline(time.Now().Add(drainTimeout)) // fails only for a closed pipe
	}
	p.readers.Wait()
	for _, f := range p.ours {
		f.Close()
	}
}
