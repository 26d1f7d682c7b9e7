package preserved

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/node/evidence"
)

// An entry is a file that has passed by.
type entry struct {
	hash  hash.Hash
	bytes int64
	end   []byte // all of a short one
	room  *int   // what its folder may still hold
}

func (e *entry) Write(p []byte) (int, error) {
	e.bytes += int64(len(p))
	if *e.room >= len(p) {
		*e.room += len(e.end)
		if e.end = append(e.end, p...); len(e.end) > 2*heldBytes {
			e.end = slices.Clone(e.end[len(e.end)-heldBytes:])
		}
		*e.room -= len(e.end)
	}
	return e.hash.Write(p)
}

// contents are the files of an archive, by name.
type contents struct {
	files map[string]*entry
	room  map[string]*int // by folder
}

func newContents() contents { return contents{map[string]*entry{}, map[string]*int{}} }

func (c contents) add(name string) *entry {
	folder := ""
	for _, f := range []string{robot, operator} {
		if strings.HasPrefix(name, f) {
			folder = f
		}
	}
	if c.room[folder] == nil {
		c.room[folder] = new(heldTotal)
	}
	e := &entry{hash: sha256.New(), room: c.room[folder]}
	if rest := name[len(folder):]; strings.HasPrefix(rest, "logs/") || strings.HasPrefix(rest, "daemon/") || strings.HasPrefix(rest, "documents/manifest/") {
		e.room = new(0) // long, and not read here
	}
	c.files[name] = e
	return e
}

// data is a short file, or the end of a long one; nil if there is none.
func (c contents) data(name string) []byte {
	if e := c.files[name]; e != nil {
		return e.end
	}
	return nil
}

// list is what a folder's list of digests must have, in the order of the names.
func (c contents) list(folder string) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(c.files)) {
		if rest, in := strings.CutPrefix(name, folder); in && rest != evidence.ListFile && rest != evidence.SignatureFile {
			lines = append(lines, evidence.Listed(rest, manifest.Digest(c.files[name].hash.Sum(nil))))
		}
	}
	return lines
}

// signer is the key that has signed all files of a folder as they are. Errors wrap evidence.ErrDamaged.
func (c contents) signer(folder string, d evidence.Domain) (envelope.Key, error) {
	list := c.data(folder + evidence.ListFile)
	key, err := d.Verify(manifest.Sum(list), c.data(folder+evidence.SignatureFile))
	if err != nil {
		return key, err
	}
	signed, there := slices.Collect(strings.Lines(string(list))), c.list(folder)
	name := func(line string) string {
		_, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		return plain.Short(folder + name)
	}
	for _, line := range there {
		if !slices.Contains(signed, line) {
			return key, fmt.Errorf("%w: %s was changed or added", evidence.ErrDamaged, name(line))
		}
	}
	for _, line := range signed {
		if !slices.Contains(there, line) {
			return key, fmt.Errorf("%w: %s was taken out", evidence.ErrDamaged, name(line))
		}
	}
	return key, nil
}

// gaps are what the machines say that they lack, but for documents that the other one has given.
func (c contents) gaps() (out []string) {
	for i, folder := range []string{robot, operator} {
		other, n := []string{operator, robot}[i], 0
		for line := range strings.Lines(string(c.data(folder + evidence.GapsFile))) {
			what, _, _ := strings.Cut(line, ": ")
			given := strings.HasPrefix(what, "documents/") && c.files[other+what] != nil
			if given {
				continue
			}
			if n++; n == maxGaps {
				out = append(out, "more, which "+folder+evidence.GapsFile+" lists")
			} else if n < maxGaps {
				out = append(out, plain.Short(folder+strings.TrimSpace(line)))
			}
		}
	}
	return out
}

// document is a file in documents/ of either machine. It proves itself, or must not be believed.
func (c contents) document(name string) []byte {
	if data := c.data(operator + "documents/" + name); data != nil {
		return data
	}
	return c.data(robot + "documents/" + name)
}
