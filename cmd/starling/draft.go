package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/halt"
)

const (
	draftKind   = "starling-draft"
	draftFormat = 1
	// maxDraftBytes holds two sets of trust metadata in base64.
	maxDraftBytes = 8 << 20
)

// A draft goes from hand to hand until enough people have signed it. It holds no secret, and one of a change
// of the trust metadata, the end of a halt, and a result.
type draft struct {
	Kind   string `json:"kind"`
	Format uint   `json:"format"`
	Swarm  string `json:"swarm"`
	// Base is the trust metadata that it was made of: who signs may have been offline for a year.
	Base   []byte `json:"base"`
	Trust  []byte `json:"trust,omitempty"`
	Halt   []byte `json:"halt,omitempty"`
	Report []byte `json:"report,omitempty"`
}

// whole reports whether it holds exactly one of them.
func (d *draft) whole() bool {
	return min(len(d.Trust), 1)+min(len(d.Halt), 1)+min(len(d.Report), 1) == 1
}

// A review is what a draft says, and whom it waits for.
type review struct {
	people *people // as they would be
	change trust.Change
	lines  []string
	needs  []trust.Need
}

func newDraft(swarm string, base *trust.Set) *draft {
	return &draft{Kind: draftKind, Format: draftFormat, Swarm: swarm, Base: base.Bundle().Encode()}
}

func readDraft(file string) (*draft, error) {
	data, err := bounded.ReadFile(file, "a draft", maxDraftBytes)
	if err != nil {
		return nil, fmt.Errorf("read the draft: %w", err)
	}
	var d draft
	switch err := json.Unmarshal(bytes.TrimPrefix(data, []byte("\xef\xbb\xbf")), &d); {
	case err != nil || d.Kind != draftKind || d.Format == draftFormat && !d.whole():
		return nil, problem(api.Usage, "copy it again, whole", "%s is no draft, or only a part of one", file)
	case d.Format != draftFormat:
		return nil, problem(api.Refused, "update starling on this machine", "%s has format %d, and this build reads %d", file, d.Format, draftFormat)
	}
	return &d, nil
}

func (d *draft) write(file string) error {
	data, err := json.MarshalIndent(d, "", "  ")
	if err != nil {
		return err
	}
	return writeFile(file, append(data, '\n'), 0o644)
}

// base verifies what the draft was made of by what is known here, and returns the newer of the two.
func (d *draft) base(known *trust.Set) (*trust.Set, error) {
	b, err := trust.DecodeBundle(d.Base)
	if err != nil {
		return nil, err
	}
	set, err := trust.Open(known.Root(), b, nil, time.Time{})
	if err != nil {
		return nil, problem(api.BadSignature, "name that swarm's directory with --dir", "the draft is for swarm %q, and not of the one that is here: %v", d.Swarm, err)
	}
	if set.Ref().Targets <= known.Ref().Targets {
		return known, nil
	}
	return trust.Open(known.Root(), b, known.Bundle(), time.Time{})
}

// review holds the draft against base.
func (d *draft) review(base *trust.Set) (*review, error) {
	before := peopleOf(base, nil)
	if len(d.Halt) > 0 {
		e, t, err := d.token()
		if err != nil {
			return nil, err
		}
		need := needOf(e, envelope.SwarmScope(d.Swarm), base.Roles().EstopClear)
		line := fmt.Sprintf("updates go on, if they were frozen before %s", time.Unix(0, int64(min(t.Counter, 1<<63-1))).Format("2006-01-02 15:04"))
		return &review{people: before, lines: []string{line}, needs: []trust.Need{need}}, nil
	}
	if len(d.Report) > 0 {
		return d.reviewResult(base)
	}
	b, err := trust.DecodeBundle(d.Trust)
	if err != nil {
		return nil, err
	}
	change, needs, err := trust.ChangeOf(base, b)
	if err != nil {
		return nil, err
	}
	before.Holders = base.Keyring().Holders // the first change gives the first keys their names
	after := &people{change.Keyring}
	for k, name := range after.Holders {
		if before.Holders[k] == "" {
			before.Holders[k] = name
		}
	}
	return &review{after, change, changeLines(before, change), needs}, nil
}

// needOf says which keys of a role have signed e.
func needOf(e *envelope.Envelope, scope string, role envelope.Keys) trust.Need {
	need := trust.Need{Keys: role}
	for _, k := range role.Keys {
		if e.Verify(scope, envelope.Only(k)) == nil {
			need.Signed = append(need.Signed, k)
		}
	}
	return need
}

func (d *draft) token() (*envelope.Envelope, *halt.Token, error) {
	e, err := envelope.Decode(d.Halt, envelope.Halt)
	if err != nil {
		return nil, nil, err
	}
	var t halt.Token
	if err := e.Open(halt.Format, &t); err != nil {
		return nil, nil, err
	}
	if t.Halted || t.Swarm != d.Swarm {
		return nil, nil, problem(api.Usage, "make it anew: starling freeze --clear", "the draft is damaged")
	}
	return e, &t, nil
}

// wanted are the keys that can add what is lacking.
func (r *review) wanted() (keys []envelope.Key) {
	for _, n := range r.needs {
		for _, k := range n.Keys.Keys {
			if !n.Met() && !slices.Contains(n.Signed, k) && !slices.Contains(keys, k) {
				keys = append(keys, k)
			}
		}
	}
	return keys
}

// lacks says which signatures are lacking; empty is none.
func (r *review) lacks() string {
	var all []string
	for _, n := range r.needs {
		others := slices.DeleteFunc(slices.Clone(n.Keys.Keys), func(k envelope.Key) bool { return slices.Contains(n.Signed, k) })
		text := fmt.Sprintf("%d of %d signatures; it waits for %s", len(n.Signed), n.Keys.Threshold, strings.Join(r.people.names(others), " or "))
		if !n.Met() && !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	return strings.Join(all, "; and ")
}

// signDraft adds the signatures that the keys here can give, and reports whether there were any.
func (c *cli) signDraft(h home, d *draft, r *review) (signed bool, err error) {
	role := ownerRole
	if len(d.Trust) == 0 {
		role = operatorRole
	}
	keys, err := c.openAmong(h, role, r.wanted())
	if err != nil || len(keys) == 0 {
		return false, err
	}
	if len(d.Halt) > 0 {
		e, _, err := d.token()
		if err == nil {
			d.Halt = e.Sign(keys[0]).Encode()
		}
		return true, err
	}
	if len(d.Report) > 0 {
		e, err := envelope.Decode(d.Report, envelope.Report)
		if err == nil {
			d.Report = e.Sign(keys[0]).Encode()
		}
		return true, err
	}
	b, err := trust.DecodeBundle(d.Trust)
	if err == nil {
		b, err = trust.CoSign(b, trust.Signers{Owner: keys}, time.Now())
	}
	if err != nil {
		return false, err
	}
	d.Trust = b.Encode()
	return true, nil
}

// signedHere is signDraft, and the review after it.
func (c *cli) signedHere(h home, d *draft, base *trust.Set) (*review, error) {
	r, err := d.review(base)
	if err != nil {
		return nil, err
	}
	if _, err := c.signDraft(h, d, r); err != nil {
		return nil, err
	}
	return d.review(base)
}

// freeDraft is a name for a new draft: one that is there may hold signatures that were hard to get.
func freeDraft(stem string) string {
	file := stem + ".draft"
	for n := 2; !missing(file); n++ {
		file = fmt.Sprintf("%s-%d.draft", stem, n)
	}
	return file
}

// waitsForOthers writes a draft down, and says whom it is for. then is what to type when it is back.
func waitsForOthers(d *draft, r *review, file, then string) error {
	if err := d.write(file); err != nil {
		return err
	}
	return problem(api.BadSignature, fmt.Sprintf("there: starling key cosign %s; with that file back here: %s", human.ShellQuote(file), then),
		"nothing has changed yet: %s has %s", file, r.lacks())
}
