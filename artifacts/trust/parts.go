package trust

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/secure-systems-lab/go-securesystemslib/cjson"
	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

type (
	rootMeta      = metadata.Metadata[metadata.RootType]
	timestampMeta = metadata.Metadata[metadata.TimestampType]
	snapshotMeta  = metadata.Metadata[metadata.SnapshotType]
	targetsMeta   = metadata.Metadata[metadata.TargetsType]
)

const (
	snapshotFile = metadata.SNAPSHOT + ".json"
	targetsFile  = metadata.TARGETS + ".json"
	// signedAtField is the signed field that records when a document was signed. TUF has only an
	// expiry time, and a robot with an unreliable clock needs both.
	signedAtField = "x-starling-signed-at"
	// specVersion is the version of the TUF specification that new documents name. go-tuf's default
	// changes between its releases, and the format must not change with it.
	specVersion = "1.0.31"
)

// parts is a parsed bundle, which is well-formed but not verified. timestamp and snapshot are nil
// in a draft of the first version.
type parts struct {
	roots     []*rootMeta // by version, without the omitted ones
	timestamp *timestampMeta
	snapshot  *snapshotMeta
	targets   *targetsMeta
}

// root returns the newest root.
func (p *parts) root() *rootMeta { return p.roots[len(p.roots)-1] }

// parseBundle parses b. Unless draft is true, it returns ErrUnsigned for a draft that has no
// timestamp and snapshot yet.
func parseBundle(b *Bundle, draft bool) (*parts, error) {
	if err := b.checkRootCount(); err != nil {
		return nil, err
	}
	p := &parts{}
	for i, data := range b.Roots {
		if len(data) == 0 && i > 0 && i < len(b.Roots)-2 {
			continue
		}
		r, err := parse[metadata.RootType](fmt.Sprintf("root %d", i+1), data)
		if err != nil {
			return nil, err
		}
		if err := checkRoot(r, int64(i+1)); err != nil {
			return nil, err
		}
		p.roots = append(p.roots, r)
	}
	if err := p.checkChain(b.Format); err != nil {
		return nil, err
	}
	var err error
	if p.targets, err = parse[metadata.TargetsType](metadata.TARGETS, b.Targets); err != nil {
		return nil, err
	}
	if err := checkTargets(p.targets); err != nil {
		return nil, err
	}
	if b.Format != p.format() {
		return nil, fmt.Errorf("%w: the format is %d, but the content has format %d", ErrMalformed, b.Format, p.format())
	}
	if len(b.Timestamp) == 0 && len(b.Snapshot) == 0 {
		if draft {
			return p, nil
		}
		return nil, fmt.Errorf("%w: the draft has no timestamp and snapshot: finish it with CoSign or Renew", ErrUnsigned)
	}
	if p.timestamp, err = parse[metadata.TimestampType](metadata.TIMESTAMP, b.Timestamp); err != nil {
		return nil, err
	}
	if p.snapshot, err = parse[metadata.SnapshotType](metadata.SNAPSHOT, b.Snapshot); err != nil {
		return nil, err
	}
	return p, errors.Join(
		checkPin(metadata.TIMESTAMP, p.timestamp.Signed.Version, p.timestamp.Signed.Meta, snapshotFile),
		checkPin(metadata.SNAPSHOT, p.snapshot.Signed.Version, p.snapshot.Signed.Meta, targetsFile))
}

// bundle is the inverse of parseBundle.
func (p *parts) bundle() (*Bundle, error) {
	b := &Bundle{Format: p.format()}
	for _, r := range p.roots {
		data, err := r.ToBytes(false)
		if err != nil {
			return nil, fmt.Errorf("encode root: %w", err)
		}
		for int64(len(b.Roots))+1 < r.Signed.Version {
			b.Roots = append(b.Roots, []byte{})
		}
		b.Roots = append(b.Roots, data)
	}
	var errs [3]error
	b.Targets, errs[0] = p.targets.ToBytes(false)
	if p.timestamp != nil {
		b.Timestamp, errs[1] = p.timestamp.ToBytes(false)
		b.Snapshot, errs[2] = p.snapshot.ToBytes(false)
	}
	if err := errors.Join(errs[:]...); err != nil {
		return nil, fmt.Errorf("encode metadata: %w", err)
	}
	if n := len(b.Encode()); n > MaxBundleBytes {
		return nil, fmt.Errorf("%w: it has %d bytes, the limit is %d", ErrFull, n, MaxBundleBytes)
	}
	return b, nil
}

// parse parses one document. It accepts only the exact bytes that go-tuf would write, so that each
// document has a single encoding. It rejects any field outside the signed part and the signatures.
func parse[T metadata.Roles](what string, data []byte) (*metadata.Metadata[T], error) {
	if err := refuseNull(data); err != nil {
		return nil, fmt.Errorf("%w: %s: %v", ErrMalformed, what, err)
	}
	m := &metadata.Metadata[T]{}
	err := parseGuarded(what, func() error {
		if _, err := m.FromBytes(data); err != nil {
			return err
		}
		again, err := m.ToBytes(false)
		if err == nil && !bytes.Equal(again, data) {
			err = errors.New("the JSON encoding is not canonical")
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if len(m.UnrecognizedFields) > 0 || len(m.Signatures) > 2*MaxKeys {
		return nil, fmt.Errorf("%w: %s has unsigned fields (%d) or too many signatures (%d)", ErrMalformed, what, len(m.UnrecognizedFields), len(m.Signatures))
	}
	for _, s := range m.Signatures {
		if len(s.UnrecognizedFields) > 0 {
			return nil, fmt.Errorf("%w: %s: unsigned fields in a signature", ErrMalformed, what)
		}
	}
	_, err = signedAt(m)
	return m, err
}

// parseGuarded runs f, which calls go-tuf on untrusted bytes. Every error or panic becomes an error
// that wraps ErrMalformed.
func parseGuarded(what string, f func() error) error {
	if err := recoverPanic(f); err != nil {
		return fmt.Errorf("%w: %s: %v", ErrMalformed, what, err)
	}
	return nil
}

// recoverPanic runs f and converts a panic to an error.
func recoverPanic(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("go-tuf panicked: %v", p)
		}
	}()
	return f()
}

// refuseNull rejects JSON that contains null. go-tuf rejects only some nulls, and released nodes
// reject all of them. Every node of a swarm must accept the same documents.
func refuseNull(data []byte) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	for {
		switch tok, err := d.Token(); {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case tok == nil:
			return fmt.Errorf("unexpected JSON null at byte %d", d.InputOffset())
		}
	}
}

// payload returns the bytes that signatures on m cover.
func payload[T metadata.Roles](m *metadata.Metadata[T]) ([]byte, error) {
	var out []byte
	err := parseGuarded("signed part", func() (err error) {
		out, err = cjson.EncodeCanonical(m.Signed)
		return err
	})
	return out, err
}

// sameSigned reports whether a and b have the same signed content, ignoring the signatures.
func sameSigned[T metadata.Roles](a, b *metadata.Metadata[T]) bool {
	x, errX := payload(a)
	y, errY := payload(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

// stamps returns the custom signed fields and the expiry time of m.
func stamps[T metadata.Roles](m *metadata.Metadata[T]) (map[string]any, time.Time) {
	switch s := any(&m.Signed).(type) {
	case *metadata.RootType:
		return s.UnrecognizedFields, s.Expires
	case *metadata.TimestampType:
		return s.UnrecognizedFields, s.Expires
	case *metadata.SnapshotType:
		return s.UnrecognizedFields, s.Expires
	case *metadata.TargetsType:
		return s.UnrecognizedFields, s.Expires
	}
	panic("trust: unknown TUF metadata type")
}

// signedAt returns the signing time that m records, or zero if it has none. A signing time after
// m's own expiry is rejected as malformed. Nodes treat signing times as a lower bound for the
// current time, so such a value would wrongly move their time forward.
func signedAt[T metadata.Roles](m *metadata.Metadata[T]) (time.Time, error) {
	fields, expires := stamps(m)
	v, ok := fields[signedAtField]
	if !ok {
		return time.Time{}, nil
	}
	s, _ := v.(string)
	at, err := time.Parse(time.RFC3339, s)
	if err != nil || at.After(expires) {
		return time.Time{}, fmt.Errorf("%w: %s is %v, expected a time no later than the expiry (%s)", ErrMalformed, signedAtField, v, expires.Format(time.RFC3339))
	}
	return at.UTC(), nil
}

// checkRoot checks that r is well-formed and has the given version.
func checkRoot(r *rootMeta, version int64) error {
	if r.Signed.Version != version {
		return fmt.Errorf("%w: found root version %d, expected version %d", ErrMalformed, r.Signed.Version, version)
	}
	for id, k := range r.Signed.Keys {
		if _, err := publicKey(k); err != nil {
			return fmt.Errorf("%w: root %d: key %.8s: %v", ErrMalformed, version, id, err)
		}
	}
	for _, name := range metadata.TOP_LEVEL_ROLE_NAMES {
		role := r.Signed.Roles[name]
		if role == nil {
			return fmt.Errorf("%w: root %d has no role %s", ErrMalformed, version, name)
		}
		keys, err := holders(r.Signed.Keys, role.KeyIDs)
		if err != nil {
			return fmt.Errorf("%w: root %d: role %s: %v", ErrMalformed, version, name, err)
		}
		if role.Threshold < 1 || role.Threshold > len(keys) {
			return fmt.Errorf("%w: root %d: role %s requires %d signatures but has %d keys", ErrMalformed, version, name, role.Threshold, len(keys))
		}
	}
	return nil
}

// checkPin checks that meta, the list of files in a snapshot or timestamp, identifies file by both
// version and hash.
func checkPin(what string, version int64, meta map[string]*metadata.MetaFiles, file string) error {
	f := meta[file]
	if version < 1 || f == nil || f.Version < 1 || len(f.Hashes["sha256"]) != manifest.DigestBytes {
		return fmt.Errorf("%w: %s does not list a valid version and SHA-256 hash for %s", ErrMalformed, what, file)
	}
	return nil
}

func checkTargets(t *targetsMeta) error {
	if t.Signed.Version < 1 {
		return fmt.Errorf("%w: invalid targets version %d", ErrMalformed, t.Signed.Version)
	}
	if _, err := delegated(t); err != nil {
		return err
	}
	_, err := listed(t)
	return err
}

// listed returns the releases that t lists, sorted by component and then by counter. It skips
// targets without Starling's custom fields, which belong to other tools. It rejects targets that
// contradict themselves or each other.
func listed(t *targetsMeta) ([]Listed, error) {
	var out []Listed
	for path, f := range t.Signed.Targets {
		c, ok := customFieldsOf(f)
		if !ok {
			continue
		}
		component, version, _ := strings.Cut(path, "/")
		if c.Component != component || c.Version != version || !manifest.ValidName(component) || !manifest.ValidVersion(version) ||
			c.Counter == 0 || len(f.Hashes["sha256"]) != manifest.DigestBytes || f.Length < 1 || f.Length > manifest.MaxReleaseBytes {
			return nil, fmt.Errorf("%w: target %q has invalid or inconsistent fields", ErrMalformed, path)
		}
		ref := manifest.Ref{Version: version, Counter: c.Counter, Digest: manifest.Digest(f.Hashes["sha256"])}
		out = append(out, Listed{Ref: ref, Component: component, Bytes: f.Length})
	}
	slices.SortStableFunc(out, byCounter)
	for i := 1; i < len(out); i++ {
		if byCounter(out[i-1], out[i]) == 0 {
			return nil, fmt.Errorf("%w: %s %s and %s have the same release counter", ErrMalformed, out[i].Component, out[i-1].Ref.Version, out[i].Ref.Version)
		}
	}
	return out, nil
}

// customFields holds the fields of a release's target other than its length and hash.
type customFields struct {
	Component string `json:"component"`
	Version   string `json:"version"`
	Counter   uint64 `json:"counter"`
}

// customFieldsOf returns the custom fields of f, and reports whether f is a release.
func customFieldsOf(f *metadata.TargetFiles) (customFields, bool) {
	var c customFields
	if f.Custom == nil || json.Unmarshal(*f.Custom, &c) != nil || c.Component == "" {
		return customFields{}, false
	}
	return c, true
}
