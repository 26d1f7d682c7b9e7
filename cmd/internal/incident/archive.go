// Package incident writes and verifies the archive of "starling preserve". The zip file holds the
// evidence that a robot provides after an incident, the operator node's records about the robot,
// and a human-readable summary.
//
// Each machine's files are in their own directory, with a list of digests signed by that machine
// (see package evidence). The collecting node signs another list that covers the whole archive, so
// no file can be changed, added or removed undetected.
package incident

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

// The top-level directories and files of an archive.
const (
	robot         = "robot/"
	operator      = "operator/"
	summaryFile   = "SUMMARY.txt"
	collectedFile = "collected.json"
)

const (
	// tailBytes is how much of the end of each file is kept in memory for the summary. tailBudget
	// is the total for each directory.
	tailBytes, tailBudget = 2 << 20, 32 << 20
	// maxGaps limits the entries that are copied from one machine's list of missing files.
	maxGaps = 100
	format  = 1
)

// collected is the content of collectedFile.
type collected struct {
	Format  int       `json:"format"`
	Swarm   string    `json:"swarm"`
	Of      string    `json:"of"`
	Time    time.Time `json:"time"`
	Request string    `json:"request,omitempty"` // the ID of the request sent to the robot
	Missing []string  `json:"missing"`
}

// A Collection holds the downloaded input for an archive.
type Collection struct {
	Swarm, Member string
	// Robot is the evidence stream of Member. It may be truncated, or nil. Key is that
	// member's key, and RequestID is the ID of the request sent to it.
	Robot     io.Reader
	Key       envelope.Key
	RequestID string
	// Operator is the evidence stream of the collecting node, or nil if that node is the robot.
	Operator io.Reader
	// Missing lists what could not be downloaded, and why.
	Missing []string
	// Sign returns the collecting node's evidence.Collected signature of a digest list.
	Sign func(list manifest.Digest) ([]byte, error)
}

// An archive is an archive that is being written.
type archive struct {
	contents
	zip      *zip.Writer
	now      time.Time
	writeErr error // errors from writing the file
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
	a.writeErr = errors.Join(a.writeErr, err)
}

func (a *archive) unpack(folder string, stream io.Reader) error {
	return evidence.Read(stream, func(name string) (io.Writer, error) { return a.create(folder + name) })
}

// Write writes the incident archive, including all readable data from the robot. If that data is
// incomplete or unsigned, the archive is marked accordingly.
func Write(to io.Writer, c Collection) error {
	a := &archive{contents: newContents(), zip: zip.NewWriter(to), now: time.Now().UTC()}
	about := collected{Format: format, Swarm: c.Swarm, Of: c.Member, Time: a.now, Request: c.RequestID, Missing: append([]string{}, c.Missing...)}
	signed := false
	if c.Robot != nil {
		err := a.unpack(robot, c.Robot)
		if err != nil && !errors.Is(err, evidence.ErrDamaged) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
		if err == nil {
			err = a.verifyFolder(robot, c.Key, c.RequestID)
		}
		if signed = err == nil; !signed && len(c.Missing) == 0 {
			about.Missing = append(about.Missing, plain.Short(fmt.Sprintf("a valid signature from %s (the received files are included): %v", c.Member, err)))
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
	signature, err := c.Sign(manifest.Sum(list))
	if err != nil {
		return err
	}
	a.put(evidence.ListFile, list)
	a.put(evidence.SignatureFile, signature)
	return errors.Join(a.writeErr, a.zip.Close())
}
