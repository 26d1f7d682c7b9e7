// Package preserved writes and checks the file of starling preserve: a zip archive with what a robot
// has given after an accident, what the operator's node knows of it, and a summary for people.
//
// Each machine's files lie in a folder, with its signed list of their digests (package evidence). A further list, signed
// by the node that has collected them, covers everything: nothing can be changed, added or taken out.
package preserved

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/node/evidence"
)

// The folders, and the files beside them.
const (
	robot         = "robot/"
	operator      = "operator/"
	summaryFile   = "SUMMARY.txt"
	collectedFile = "collected.json"
)

const (
	// heldBytes is how much of the end of a file is held for the summary, and heldTotal how much of a folder.
	heldBytes, heldTotal = 2 << 20, 32 << 20
	// maxGaps bounds what is repeated of one machine's list of what it lacks.
	maxGaps = 100
	format  = 1
)

// collected is collectedFile.
type collected struct {
	Format  int       `json:"format"`
	Swarm   string    `json:"swarm"`
	Of      string    `json:"of"`
	Time    time.Time `json:"time"`
	Request string    `json:"request,omitempty"` // that the robot was asked with
	Missing []string  `json:"missing"`
}

// A Collection is what has been fetched.
type Collection struct {
	Swarm, Of string
	// Robot is the stream of the member Of, whole or not; nil is none. Key is that member's, and Request the
	// word that it was asked with.
	Robot   io.Reader
	Key     envelope.Key
	Request string
	// Operator is the stream of the node that collects; nil if that is the robot.
	Operator io.Reader
	// Missing is what could not be fetched, and why.
	Missing []string
	// Seal has the node that collects sign a list as evidence.Collected.
	Seal func(list manifest.Digest) ([]byte, error)
}

// An archive is one that is being written.
type archive struct {
	contents
	zip     *zip.Writer
	now     time.Time
	refused error // by the file
}

func (a *archive) create(name string) (io.Writer, error) {
	h := &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: a.now}
	h.SetMode(0o600)
	w, err := a.zip.CreateHeader(h)
	return io.MultiWriter(a.add(name), w), err
}

func (a *archive) put(name string, data []byte) {
	w, err := a.create(name)
	if err == nil {
		_, err = w.Write(data)
	}
	a.refused = errors.Join(a.refused, err)
}

func (a *archive) unpack(folder string, stream io.Reader) error {
	return evidence.Read(stream, func(name string) (io.Writer, error) { return a.create(folder + name) })
}

// Write makes the archive. Whatever the robot has sent is kept as far as it can be read; if it is not whole
// and signed, the archive says so.
func Write(to io.Writer, c Collection) error {
	a := &archive{contents: newContents(), zip: zip.NewWriter(to), now: time.Now().UTC()}
	about := collected{Format: format, Swarm: c.Swarm, Of: c.Of, Time: a.now, Request: c.Request, Missing: append([]string{}, c.Missing...)}
	signed := false
	if c.Robot != nil {
		err := a.unpack(robot, c.Robot)
		if err != nil && !errors.Is(err, evidence.ErrDamaged) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
		if err == nil {
			err = a.givenBy(robot, c.Key, c.Request)
		}
		if signed = err == nil; !signed && len(c.Missing) == 0 {
			about.Missing = append(about.Missing, plain.Short(fmt.Sprintf("the signature of %s: what it has sent is kept, and is %v", c.Of, err)))
		}
	}
	if c.Operator != nil {
		if err := a.unpack(operator, c.Operator); err != nil {
			return err
		}
	}
	about.Missing = append(about.Missing, a.gaps()...)
	s, err := a.swarm(about.Swarm)
	if err != nil {
		return err
	}
	data, err := json.MarshalIndent(about, "", "  ")
	if err != nil {
		return err
	}
	a.put(summaryFile, summarize(a.contents, s, about, signed))
	a.put(collectedFile, append(data, '\n'))
	list := []byte(strings.Join(a.list(""), ""))
	signature, err := c.Seal(manifest.Sum(list))
	if err != nil {
		return err
	}
	a.put(evidence.ListFile, list)
	a.put(evidence.SignatureFile, signature)
	return errors.Join(a.refused, a.zip.Close())
}
