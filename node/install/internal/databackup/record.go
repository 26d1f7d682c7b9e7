package databackup

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

const recordFormat = 1

// A state determines what may happen to a copy.
type state string

const (
	saved    state = "saved"    // a backup; the other slot's release has not started yet
	due      state = "due"      // a backup that the next start of its slot restores
	kept     state = "kept"     // replaced data, which the next commit of its slot makes obsolete
	obsolete state = "obsolete" // incomplete or no longer needed; deleted as soon as its disk is present
)

// An entry describes one copy of the data.
type entry struct {
	Name  string `json:"name"` // unique among all robots; see newName
	State state  `json:"state"`
	// Slot and Release identify the release that has left the data. Release is zero if it is unknown.
	Slot     update.Slot     `json:"slot"`
	Release  manifest.Digest `json:"release,omitzero"`
	Source   identity        `json:"source"`
	Checksum checksum        `json:"checksum,omitzero"`
	// Replaced marks data that a restore has replaced. There is no other copy of it.
	Replaced bool `json:"replaced,omitempty"`
	// From names the backup that is replacing this data. It is set until the restore is complete.
	From string `json:"from,omitempty"`
	// Legacy is set until a backup of an older build has been renamed to Name.
	Legacy bool `json:"legacy,omitempty"`
}

// newName returns a name such as "of-a-3fa9c1d2e07b".
func newName(s update.Slot) string {
	var id [6]byte
	rand.Read(id[:])
	return fmt.Sprintf("of-%s-%x", s, id)
}

var validName = regexp.MustCompile(`^of-[ab]-[0-9a-f]{12}$`)

func (e *entry) isBackup() bool { return e.State == saved || e.State == due }

// retire ensures that the copy is never restored.
func (e *entry) retire() {
	switch {
	case !e.isBackup():
	case e.Replaced:
		e.State = kept
	default:
		e.State = obsolete
	}
}

// A record lists the copies that this robot has made. It has at most one backup for each slot.
type record struct {
	Format  int      `json:"format"`
	Copies  []*entry `json:"copies,omitempty"`
	Failure *Failure `json:"failure,omitempty"`
}

func parseRecord(data []byte) (r record, err error) {
	if err := json.Unmarshal(data, &r); err != nil {
		return record{}, err
	}
	if r.Format != recordFormat {
		return record{}, fmt.Errorf("unknown format %d", r.Format)
	}
	for _, e := range r.Copies { // the names become paths that are deleted
		if e == nil || !validName.MatchString(e.Name) || e.From != "" && !validName.MatchString(e.From) {
			return record{}, errors.New("invalid name of a copy")
		}
	}
	return r, nil
}

// backup returns the backup of a slot, or nil.
func (r *record) backup(s update.Slot) *entry {
	for _, e := range r.Copies {
		if e.Slot == s && e.isBackup() {
			return e
		}
	}
	return nil
}

// retire retires the backups of the given slots.
func (r *record) retire(of ...update.Slot) {
	for _, e := range r.Copies {
		if slices.Contains(of, e.Slot) {
			e.retire()
		}
	}
	if len(of) == len(slots) && r.Failure != nil && r.Failure.Reason == RecordDamaged { // no lost entry matters any more
		r.Failure = nil
	}
}

// running records that the release in a slot uses the data.
func (r *record) running(s update.Slot) {
	r.retire(s)
	if e := r.backup(s.Other()); e != nil {
		e.State = due
	}
}

// forget removes an entry. Nothing restores or deletes its copy afterwards.
func (r *record) forget(e *entry) {
	r.Copies = slices.DeleteFunc(r.Copies, func(other *entry) bool { return other == e })
}

// A Reason is the cause of a Failure.
type Reason string

const (
	Missing        Reason = "missing"         // the backup was deleted, or its disk is absent
	Damaged        Reason = "damaged"         // the backup has changed, or is unreadable
	OtherDirectory Reason = "other_directory" // the backup was made from another disk or directory
	NotCopied      Reason = "not_copied"      // the backup could not be brought to the data's disk
	RecordDamaged  Reason = "record_damaged"
)

var reasonTexts = map[Reason]string{
	Missing:        "the backup or its disk is missing",
	Damaged:        "the backup is damaged",
	OtherDirectory: "the backup is of another disk",
	NotCopied:      "cannot copy the backup to the data's disk",
	RecordDamaged:  "the list of backups is damaged",
}

// A Failure describes a release that has started without the data of its backup.
type Failure struct {
	Slot   update.Slot `json:"slot"`
	Reason Reason      `json:"reason"`
	Path   string      `json:"path,omitempty"` // of the backup, if it exists
}

func (f *Failure) String() string { return reasonTexts[f.Reason] }
