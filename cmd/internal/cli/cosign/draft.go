package cosign

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/ownersign"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

const (
	draftKind   = "starling-draft"
	draftFormat = 1
	// maxDraftBytes is large enough for two sets of trust metadata in base64.
	maxDraftBytes = 8 << 20
)

// Draft is a file that passes between people until enough have signed it. It holds no secret, and
// exactly one of a trust change, an unfreeze and a test result.
type Draft struct {
	Kind   string `json:"kind"`
	Format uint   `json:"format"`
	Swarm  string `json:"swarm"`
	// Base is the trust metadata that the draft is based on. It is included because a signer may
	// have been offline for a long time.
	Base   []byte `json:"base"`
	Trust  []byte `json:"trust,omitempty"`
	Halt   []byte `json:"halt,omitempty"`
	Report []byte `json:"report,omitempty"`
}

// hasOnePayload reports whether exactly one of Trust, Halt and Report is set.
func (d *Draft) hasOnePayload() bool {
	return min(len(d.Trust), 1)+min(len(d.Halt), 1)+min(len(d.Report), 1) == 1
}

// Review describes what a draft changes, and whose signatures it needs.
type Review struct {
	People *keystore.People // the key holders after the change
	change trust.Change
	Lines  []string
	needs  []trust.Need
}

// New returns an empty draft that is based on a swarm's current trust metadata.
func New(swarm string, base *trust.Set) *Draft {
	return &Draft{Kind: draftKind, Format: draftFormat, Swarm: swarm, Base: base.Bundle().Encode()}
}

// Read reads a draft from a file.
func Read(file string) (*Draft, error) {
	data, err := bounded.ReadFile(file, "a draft", maxDraftBytes)
	if err != nil {
		return nil, fmt.Errorf("read the draft: %w", err)
	}
	var d Draft
	switch err := json.Unmarshal(bytes.TrimPrefix(data, []byte("\xef\xbb\xbf")), &d); {
	case err != nil || d.Kind != draftKind || d.Format == draftFormat && !d.hasOnePayload():
		return nil, problem.New(api.Usage, "copy the complete file again", "%s is not a draft file, or is truncated", file)
	case d.Format != draftFormat:
		return nil, problem.New(api.Refused, "update starling on this machine", "%s has draft format %d, but this version of starling supports only format %d", file, d.Format, draftFormat)
	}
	return &d, nil
}

// Write saves the draft.
func (d *Draft) Write(file string) error {
	data, err := json.MarshalIndent(d, "", "  ")
	if err != nil {
		return err
	}
	return safefile.Write(file, append(data, '\n'), 0o644)
}

// VerifyBase verifies the trust metadata that the draft is based on, using the already trusted
// metadata given as known. It returns the newer of the two.
func (d *Draft) VerifyBase(known *trust.Set) (*trust.Set, error) {
	b, err := trust.DecodeBundle(d.Base)
	if err != nil {
		return nil, err
	}
	set, err := trust.Open(known.Root(), b, nil, time.Time{})
	if err != nil {
		return nil, problem.New(api.BadSignature, "select that swarm with --swarm "+human.ShellQuote(d.Swarm), "the draft is for swarm %q and does not match the local swarm's trust metadata: %v", d.Swarm, err)
	}
	if set.Ref().Targets <= known.Ref().Targets {
		return known, nil
	}
	return trust.CatchUp(known.Root(), b, known.Bundle(), time.Time{})
}

// Review compares the draft with base.
func (d *Draft) Review(base *trust.Set) (*Review, error) {
	before := keystore.PeopleOf(base, nil)
	if len(d.Halt) > 0 {
		e, t, err := d.token()
		if err != nil {
			return nil, err
		}
		need := needOf(e, envelope.SwarmScope(d.Swarm), base.Roles().EstopClear)
		line := fmt.Sprintf("clear the freeze, if updates were frozen before %s", time.Unix(0, int64(min(t.Counter, 1<<63-1))).Format("2006-01-02 15:04"))
		return &Review{People: before, Lines: []string{line}, needs: []trust.Need{need}}, nil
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
	before.Holders = base.Keyring().Holders // the first change assigns names to the initial keys
	after := &keystore.People{Keyring: change.Keyring}
	for k, name := range after.Holders {
		before.Holders[k] = cmp.Or(before.Holders[k], name)
	}
	return &Review{after, change, keystore.DescribeChange(before, change), needs}, nil
}

// needOf returns a role's signature requirement, with the keys that have already signed e.
func needOf(e *envelope.Envelope, scope string, role envelope.Keys) trust.Need {
	return trust.Need{Keys: role, Signed: lists.Filter(role.Keys, func(k envelope.Key) bool { return e.Verify(scope, envelope.Only(k)) == nil })}
}

func (d *Draft) token() (*envelope.Envelope, *halt.Token, error) {
	e, err := envelope.Decode(d.Halt, envelope.Halt)
	if err != nil {
		return nil, nil, err
	}
	var t halt.Token
	if err := e.Open(halt.Format, &t); err != nil {
		return nil, nil, err
	}
	if t.Halted || t.Swarm != d.Swarm {
		return nil, nil, problem.New(api.Usage, "to create a new draft, run: starling freeze --clear", "the draft is damaged")
	}
	return e, &t, nil
}

// Withdrawn returns the releases that the draft withdraws.
func (r *Review) Withdrawn() []trust.Listed { return r.change.Withdraw }

// Removed returns the releases that leave the list, including those that the draft withdraws.
func (r *Review) Removed() []trust.Listed { return r.change.Remove }

// missingKeys returns the keys whose signatures could help to meet an unmet threshold.
func (r *Review) missingKeys() (keys []envelope.Key) {
	for _, n := range r.needs {
		for _, k := range n.Keys.Keys {
			if !n.Met() && !slices.Contains(n.Signed, k) {
				keys = lists.AppendNew(keys, k)
			}
		}
	}
	return keys
}

// Missing describes the missing signatures, or returns "" if there are enough.
func (r *Review) Missing() string {
	var all []string
	for _, n := range r.needs {
		others := slices.DeleteFunc(slices.Clone(n.Keys.Keys), func(k envelope.Key) bool { return slices.Contains(n.Signed, k) })
		text := fmt.Sprintf("%d of %d required signatures (waiting for %s)", len(n.Signed), n.Keys.Threshold, strings.Join(r.People.Names(others), " or "))
		if !n.Met() && !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	return strings.Join(all, ", and ")
}

// Sign signs d with the local keys whose signatures are still missing. It reports whether it added
// a signature.
func Sign(ctx context.Context, c *cli.Env, h swarmdir.Dir, d *Draft, r *Review) (signed bool, err error) {
	if len(d.Trust) > 0 {
		return signTrust(ctx, c, h, d, r)
	}
	keys, err := c.Keys().OpenAmong(h, trust.RoleOperator, r.missingKeys())
	if err != nil || len(keys) == 0 {
		return false, err
	}
	payload, kind := &d.Report, envelope.Report
	if len(d.Halt) > 0 {
		payload, kind = &d.Halt, envelope.Halt
	}
	e, err := envelope.Decode(*payload, kind) // the review has checked its content
	if err == nil {
		*payload = e.Sign(keys[0]).Encode()
	}
	return true, err
}

// signTrust implements Sign for a change of the trust metadata.
func signTrust(ctx context.Context, c *cli.Env, h swarmdir.Dir, d *Draft, r *Review) (signed bool, err error) {
	var valid []envelope.Key
	for _, n := range r.needs {
		valid = append(valid, n.Keys.Keys...)
	}
	signers, err := c.Keys().OwnerSigners(ctx, h, valid, r.missingKeys())
	if err != nil || len(signers) == 0 {
		return false, err
	}
	b, err := trust.DecodeBundle(d.Trust)
	if err == nil {
		b, err = ownersign.Sign(ctx, c, b, trust.Signers{External: signers}, func(keys trust.Signers) (*trust.Bundle, error) {
			return trust.CoSign(b, keys, time.Now())
		})
	}
	if err != nil {
		return false, err
	}
	d.Trust = b.Encode()
	return true, nil
}

// SignAndReview is like Sign, and returns the review of the signed draft.
func SignAndReview(ctx context.Context, c *cli.Env, h swarmdir.Dir, d *Draft, base *trust.Set) (*Review, error) {
	r, err := d.Review(base)
	if err != nil {
		return nil, err
	}
	if _, err := Sign(ctx, c, h, d, r); err != nil {
		return nil, err
	}
	return d.Review(base)
}

// UnusedName returns a file name for a new draft. An existing draft is never overwritten, because
// its signatures may have been hard to collect.
func UnusedName(stem string) string {
	file := stem + ".draft"
	for n := 2; !safefile.Missing(file); n++ {
		file = fmt.Sprintf("%s-%d.draft", stem, n)
	}
	return file
}

// HandOver saves a draft in file, and returns an error that names the people who must sign the
// draft. The last argument is the command that the user should run after they have signed.
func HandOver(d *Draft, r *Review, file, then string) error {
	if err := d.Write(file); err != nil {
		return err
	}
	p := problem.Because(cause.SignaturesMissing, api.BadSignature, HandOverHint(d.Swarm, file, then), "nothing was changed yet: the draft %s has %s", file, r.Missing())
	p.Cause.Detail = file
	return p
}

// HandOverHint explains how to collect the signatures of a draft. then is the command that uses them.
func HandOverHint(swarm, file, then string) string {
	return fmt.Sprintf("send the draft to each signer, who runs \"starling key cosign %s --swarm %s\". When the signed draft is back, run: %s", human.ShellQuote(file), human.ShellQuote(swarm), then)
}

// reviewResult implements Review for the result of a simulation or a bench test.
func (d *Draft) reviewResult(base *trust.Set) (*Review, error) {
	e, err := envelope.Decode(d.Report, envelope.Report)
	if err != nil {
		return nil, err
	}
	scope := envelope.TrustScope(base.Root())
	var r rollout.Report
	if err := e.Open(rollout.ReportFormat, &r); err != nil {
		return nil, err
	}
	release, listed := base.ReleaseByDigest(r.Release)
	if !listed || e.Scope != scope {
		return nil, problem.New(api.Refused, "to create a new draft, run: starling report sign", "the test result does not refer to a release that this swarm's owners have signed")
	}
	verdict := "failed"
	if r.Passed {
		verdict = "passed"
	}
	lines := []string{fmt.Sprintf("release %s %s (%s) %s the %s, reported by %q: %d of %d runs failed",
		release.Component, release.Ref.Version, r.Release, verdict, terms.Stage(r.Stage.String(), 0), r.By, r.Failed, r.Runs)}
	if r.Summary != "" {
		lines = append(lines, fmt.Sprintf("summary: %q", r.Summary))
	}
	return &Review{People: keystore.PeopleOf(base, nil), Lines: lines, needs: []trust.Need{needOf(e, scope, base.Roles().Report)}}, nil
}

// CheckReport returns nil if a test result has enough signatures. Otherwise it saves the result as
// a draft in file, and returns an error that names the people who must sign the draft.
func CheckReport(v *operator.Operator, sealed []byte, file string) error {
	if v.Trust.Roles().Report.Threshold < 2 {
		return nil
	}
	d := New(v.Status.Swarm, v.Trust)
	d.Report = sealed
	r, err := d.Review(v.Trust)
	if err != nil || r.Missing() == "" {
		return err
	}
	return HandOver(d, r, file, "starling key publish "+human.ShellQuote(file))
}

// DraftUnfreeze writes the draft of an unfreeze that several people must sign.
func DraftUnfreeze(ctx context.Context, c *cli.Env, v *operator.Operator, h swarmdir.Dir, t halt.Token) error {
	known, err := haltCounter(ctx, v)
	if err != nil {
		return err
	}
	if t.Counter, err = h.NextCounter("halt", known); err != nil {
		return err
	}
	d := New(v.Status.Swarm, v.Trust)
	d.Halt = t.Seal().Encode()
	r, err := SignAndReview(ctx, c, h, d, v.Trust)
	if err != nil {
		return err
	}
	const file = "unfreeze.draft"
	return HandOver(d, r, file, "starling key publish "+human.ShellQuote(file))
}

// haltCounter returns the counter of the local node's newest freeze token, or 0 if the node has
// none. An unfreeze draft must start above this counter, because raising the counter later would
// invalidate the collected signatures. Counters are normally timestamps, but the current time is
// not always high enough: a freeze that was signed in advance has a counter in the future.
func haltCounter(ctx context.Context, v *operator.Operator) (uint64, error) {
	hand, err := v.Client.Handover(ctx)
	if err != nil {
		return 0, err
	}
	docs, err := join.DecodeMetaReply(hand.Documents)
	if err != nil {
		return 0, err
	}
	var t halt.Token
	if e, err := envelope.Decode(docs.Halt, envelope.Halt); err != nil || e.Open(halt.Format, &t) != nil {
		return 0, nil
	}
	if t.Counter == math.MaxUint64 {
		return 0, operator.ErrCounterExhausted
	}
	return t.Counter, nil
}
