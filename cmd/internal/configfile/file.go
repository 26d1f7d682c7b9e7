// Package configfile reads and edits the source of the fleet configuration: one YAML file, into
// which CSV files can be imported. It does no I/O.
package configfile

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

// A File is a parsed source file. It is immutable.
type File struct {
	Path string
	// BasedOn is the version of the swarm's configuration that the file was last applied as, or was
	// created from. It is 0 if there is none.
	BasedOn uint64
	Entries []Entry // in the order of the file
	Data    []byte

	doc *yamlfile.Document
}

// An Entry is a setting or a secret, with its origin.
type Entry struct {
	fleetconfig.Entry
	// Source is the position as FILE:LINE. It is empty for an entry that is not from a file.
	Source string

	keys         []string // the path in the YAML file, as it is spelled there
	line, column int
}

// The keys of the file.
const (
	basedOnKey    = "based_on"
	fleetKey      = "fleet"
	labelsKey     = "labels"
	robotsKey     = "robots"
	componentsKey = "components"
	secretsKey    = "secrets"
)

// layout is the structure of the file. Secrets have their own section, so that no setting can be
// mistaken for a ciphertext.
type layout struct {
	BasedOn  uint64  `yaml:"based_on"`
	Settings section `yaml:",inline"`
	Secrets  section `yaml:"secrets"`
}

type section struct {
	All        scopes            `yaml:",inline"`
	Components map[string]scopes `yaml:"components"`
}

type scopes struct {
	Fleet  map[string]string            `yaml:"fleet"`
	Labels map[string]map[string]string `yaml:"labels"`
	Robots map[string]map[string]string `yaml:"robots"`
}

const header = `# Settings and secrets of the fleet. Edit this file by hand, or with "starling config" and
# "starling secret". To roll it out, run: starling config apply
# Secrets are encrypted for the swarm's owners, so you can keep the file in git.

`

// New returns a file with the entries of a document, which may be nil.
func New(path string, doc *fleetconfig.Document, version uint64) (*File, error) {
	f := &File{Path: path, BasedOn: version, Data: fmt.Appendf(nil, "%s%s: %d\n", header, basedOnKey, version)}
	var changes []Assignment
	if doc != nil {
		for _, e := range doc.Entries {
			changes = append(changes, Assignment{Entry: Entry{Entry: e}})
		}
	}
	return f.rewrite(changes, version)
}

// Parse reads a source file. It checks the structure; [File.Document] checks the entries.
func Parse(path string, data []byte) (*File, error) {
	var l layout
	doc, err := yamlfile.Format{Settings: true, Large: true}.Decode(path, data, &l)
	if err != nil {
		return nil, explainSource(path, data, err)
	}
	r := reader{doc: doc}
	r.section(l.Settings, nil)
	r.section(l.Secrets, []string{secretsKey})
	if len(r.problems) > 0 {
		slices.SortFunc(r.problems, func(a, b *yamlfile.Problem) int { return cmp.Compare(a.Line, b.Line) })
		return nil, yamlfile.Join(r.problems)
	}
	slices.SortStableFunc(r.entries, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.line, b.line), cmp.Compare(a.column, b.column), slices.Compare(a.keys, b.keys))
	})
	return &File{Path: path, BasedOn: l.BasedOn, Entries: r.entries, Data: data, doc: doc}, nil
}

// A reader collects the entries of a decoded file.
type reader struct {
	doc      *yamlfile.Document
	entries  []Entry
	problems []*yamlfile.Problem
}

func child(path []string, keys ...string) []string { return slices.Concat(path, keys) }

func (r *reader) section(s section, path []string) {
	r.scopes(s.All, path, "")
	for name, c := range s.Components {
		r.scopes(c, r.named(child(path, componentsKey), name), name)
	}
}

// named returns the path of a robot or a component. An empty name would widen the scope.
func (r *reader) named(path []string, name string) []string {
	if path = child(path, name); name == "" {
		r.problems = append(r.problems, r.doc.AtKeys(path, "the name is empty"))
	}
	return path
}

func (r *reader) scopes(s scopes, path []string, component string) {
	r.variables(s.Fleet, child(path, fleetKey), fleetconfig.Scope{Component: component})
	for text, values := range s.Labels {
		keys := child(path, labelsKey, text)
		labels, err := human.Labels(text)
		if err != nil {
			r.problems = append(r.problems, r.doc.AtKeys(keys, fmt.Sprintf("expected labels such as site=north, got %.60q", text)))
		}
		r.variables(values, keys, fleetconfig.Scope{Labels: labels, Component: component})
	}
	for robot, values := range s.Robots {
		r.variables(values, r.named(child(path, robotsKey), robot), fleetconfig.Scope{Robot: robot, Component: component})
	}
}

func (r *reader) variables(values map[string]string, path []string, scope fleetconfig.Scope) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		e := Entry{Entry: fleetconfig.Entry{Name: name, Value: values[name], Scope: scope}, keys: child(path, name)}
		if path[0] == secretsKey {
			e.Value, e.Secret = "", decodeSecret(e.Value)
		}
		at := r.doc.AtKeys(e.keys, "")
		e.line, e.column, e.Source = at.Line, at.Column, fmt.Sprintf("%s:%d", at.File, at.Line)
		r.entries = append(r.entries, e)
	}
}

// standardKeys returns the path at which an entry is written by default.
func standardKeys(e *fleetconfig.Entry) (keys []string) {
	if e.Secret != nil {
		keys = append(keys, secretsKey)
	}
	if e.Component != "" {
		keys = append(keys, componentsKey, e.Component)
	}
	switch {
	case e.Robot != "":
		return append(keys, robotsKey, e.Robot, e.Name)
	case len(e.Labels) > 0:
		return append(keys, labelsKey, human.FormatLabels(e.Labels), e.Name)
	}
	return append(keys, fleetKey, e.Name)
}

// text returns the value of an entry as it is stored in the file.
func text(e *fleetconfig.Entry) string {
	if e.Secret != nil {
		return encodeSecret(e.Secret)
	}
	return e.Value
}

// An id identifies a variable within a scope. A setting and a secret cannot share one.
type id struct{ name, scope string }

func idOf(e *fleetconfig.Entry) id { return id{e.Name, e.Scope.String()} }

// sameContent reports whether two entries have the same value or the same ciphertext.
func sameContent(a, b *fleetconfig.Entry) bool {
	return (a.Secret == nil) == (b.Secret == nil) && text(a) == text(b)
}

// encodeSecret returns a secret as one word: its ID, a dot, and the age file for the owners in base64.
func encodeSecret(s *fleetconfig.Secret) string {
	return s.ID + "." + base64.StdEncoding.EncodeToString(s.ForOwners)
}

// decodeSecret returns an empty Secret for invalid text, so that commands can still replace it.
func decodeSecret(text string) *fleetconfig.Secret {
	id, encoded, _ := strings.Cut(text, ".")
	data, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || !bytes.HasPrefix(data, []byte("age-encryption.org/")) {
		return &fleetconfig.Secret{}
	}
	return &fleetconfig.Secret{ID: id, ForOwners: data}
}

// Recipients identifies the keys that a secret is encrypted for, by the tags in its age header.
type Recipients []string

// RecipientsOf returns the owners for whom a secret is encrypted. It needs no private key. The result
// is empty if the header is damaged.
func RecipientsOf(s *fleetconfig.Secret) (r Recipients) {
	_, _ = age.Decrypt(bytes.NewReader(s.ForOwners), (*tagReader)(&r)) // always fails, because tagReader has no key
	return r
}

type tagReader Recipients

// Unwrap implements age.Identity.
func (t *tagReader) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	for _, s := range stanzas {
		if s.Type == ssh.KeyAlgoED25519 && len(s.Args) > 0 {
			*t = append(*t, s.Args[0])
		}
	}
	return nil, age.ErrIncorrectIdentity
}

// Has reports whether key is a recipient. The tag of an SSH key is the start of its SHA-256.
func (r Recipients) Has(key envelope.Key) bool {
	public, err := ssh.NewPublicKey(ed25519.PublicKey(key[:]))
	if err != nil {
		return false
	}
	sum := sha256.Sum256(public.Marshal())
	return slices.Contains(r, base64.RawStdEncoding.EncodeToString(sum[:4]))
}

// Are reports whether the recipients are exactly these keys.
func (r Recipients) Are(keys []envelope.Key) bool {
	return len(r) == len(keys) && !slices.ContainsFunc(keys, func(k envelope.Key) bool { return !r.Has(k) })
}
