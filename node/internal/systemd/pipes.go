package systemd

import (
	"io"
	"os"
	"sync"
	"time"
)

// drainWithin is how long what a command has left running may keep its output open.
const drainTimeout = time.Second

// pipes are the standard input, output and error of a command, in this order.
type pipes struct {
	ours, theirs [3]*os.File
	readers      sync.WaitGroup
}

// openPipes copies from in, and to the others, until close. A copy ends with an error when the command
// does not read all, or leaves something running: how it has ended tells whether that matters.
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
	go func() { // ends with in, or at its first write after close
		_, _ = io.Copy(p.ours[0], in)
		p.ours[0].Close()
	}()
	if out == errOut { // in the order in which it was written
		p.theirs[2].Close()
		p.theirs[2] = p.theirs[1]
	}
	p.readers.Go(func() { _, _ = io.Copy(out, p.ours[1]) })
	p.readers.Go(func() { _, _ = io.Copy(errOut, p.ours[2]) })
	return p, nil
}

// close returns when all output is copied.
func (p *pipes) close() {
	for i := range p.ours {
		p.theirs[i].Close()
		_ = p.ours[i].SetDeadline(time.Now().Add(drainTimeout)) // fails for one that is closed
	}
	p.readers.Wait()
	for _, f := range p.ours {
		f.Close()
	}
}
