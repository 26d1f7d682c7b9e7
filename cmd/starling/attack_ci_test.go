package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/secure-systems-lab/go-securesystemslib/cjson"
	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// unpackCredential implements the script command "unpack CREDENTIAL DIR". It turns a CI job's credential
// into a swarm directory, so that every command can be tried with the job's keys.
func unpackCredential(ts *testscript.TestScript, _ bool, args []string) {
	cred, err := keystore.ReadCredential(ts.MkAbs(args[0]))
	ts.Check(err)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	docs, err := node.FetchDocuments(ctx, node.Visitor{Swarm: cred.Swarm, Root: cred.Root, Profile: cred.Profile, Key: cred.MemberKey(), Addresses: cred.Addresses})
	ts.Check(err)
	dir := swarmdir.Dir(ts.MkAbs(args[1]))
	ts.Check(os.MkdirAll(dir.Path("keys"), 0o700))
	id, err := node.Restore(dir.Path("node"), &node.Heir{Swarm: cred.Swarm, Root: cred.Root, Key: cred.MemberKey(), Documents: docs})
	ts.Check(err)
	links, err := (&setup.Network{Profile: cred.Profile}).YAML()
	ts.Check(err)
	ts.Check(dir.WriteOperatorConfig(cred.Swarm, string(id), links))
	key, err := trust.SealKey(cred.OperatorKey(), trust.RoleOperator, []byte(ts.Getenv("STARLING_PASSPHRASE")))
	ts.Check(err)
	ts.Check(os.WriteFile(dir.KeyFile(trust.RoleOperator), key, 0o600))
}

// misuse implements the script command "misuse WHAT CREDENTIAL DIR". It sends a request that no starling
// command makes through the agent of DIR, with the credential and the release key "ci". It prints the
// swarm's refusal, or "accepted".
func misuse(ts *testscript.TestScript, _ bool, args []string) {
	cred, err := keystore.ReadCredential(ts.MkAbs(args[1]))
	ts.Check(err)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	t := &thief{ts: ts, dir: filepath.Join(ts.MkAbs(args[2]), "node"), cred: cred, job: cred.OperatorKey()}
	t.release, _ = namedKey("ci")
	t.Operator = &operator.Operator{Client: api.Dial(filepath.Join(t.dir, "api.sock")), Keys: operator.StaticKey(t.job)}
	defer t.Client.Close()
	ts.Check(t.Refresh(ctx))
	if err := t.try(ctx, args[0]); err != nil {
		fmt.Fprintln(ts.Stdout(), err)
		return
	}
	fmt.Fprintln(ts.Stdout(), "accepted")
}

// A thief has both secrets of a CI job.
type thief struct {
	*operator.Operator
	ts           *testscript.TestScript
	dir          string // the state directory of the agent
	cred         *keystore.Credential
	job, release ed25519.PrivateKey
}

func (t *thief) try(ctx context.Context, what string) (err error) {
	c, at := trust.Change{Keyring: t.Trust.Keyring()}, time.Now()
	newRelease := []trust.Listed{{Component: "app", Bytes: 1, Ref: manifest.Ref{Version: "6.0", Counter: 60, Digest: manifest.Sum(nil)}}}
	switch what {
	case "level":
		_, err = t.Client.RaiseLevel(ctx, order.Level+1)
		return err
	case "variables":
		_, err = t.Client.Variables(ctx, "r01")
		return err
	case "freeze":
		_, err = t.Freeze(ctx, operator.FreezeRequest{})
		return err
	case "permit":
		_, err = t.ControlProgram(ctx, operator.ProgramRequest{Robot: "r01", Action: control.Permit, Seconds: 60, Reason: "trust me"})
		return err
	case "decrypt":
		return t.decrypt(ctx)
	case "bootstrap":
		return t.bootstrap(ctx)
	case "stall":
		return t.stall(ctx)
	case "admit":
		next, err := node.WithOperator(t.Roster, t.RosterRef.Digest, envelope.KeyOf(t.release), false)
		t.ts.Check(err)
		return t.propose(ctx, t.Trust.Bundle(), next)
	case "revoke":
		t.Roster.Epoch, t.Roster.Previous, t.Roster.ByID("r05").Revoked = t.Roster.Epoch+1, t.RosterRef.Digest, true
		return t.propose(ctx, t.Trust.Bundle(), t.Roster)
	case "credential-signs":
		c.Releases = newRelease
		return t.propose(ctx, t.forge(t.draft(c, at), t.job, t.job, 1), nil)
	case "release-key-publishes":
		c.Releases = newRelease
		return t.propose(ctx, t.forge(t.draft(c, at), t.release, t.release, 1), nil)
	case "release-key-proposes":
		c.Releases = newRelease
		b := t.forge(t.draft(c, at), t.release, t.job, 1)
		t.job = t.release
		return t.propose(ctx, b, nil)
	case "credential-dates":
		b, err := trust.Renew(t.Trust.Bundle(), trust.Signers{Operator: []ed25519.PrivateKey{t.job}}, at.AddDate(200, 0, 0))
		t.ts.Check(err)
		return t.propose(ctx, b, nil)
	case "leap":
		return t.propose(ctx, t.forge(t.draft(c, at), t.release, t.job, trust.MaxLeap), nil)
	case "revive": // the metadata from before a withdrawal, with higher versions
		b, err := trust.DecodeBundle([]byte(t.ts.ReadFile("before.trust")))
		t.ts.Check(err)
		return t.propose(ctx, t.forge(b, t.release, t.job, 100), nil)
	case "roles":
		for _, role := range c.Delegated() {
			*role = envelope.Only(envelope.KeyOf(t.job))
		}
	case "owners":
		c.Owner, c.Release = envelope.Only(envelope.KeyOf(t.release)), nil
	case "operators":
		c.Operator = []envelope.Key{envelope.KeyOf(t.job)}
	case "withdraw":
		c = t.Trust.Withdrawal(t.Trust.Releases()[:1], false)
	case "remove-active":
		active, _ := t.Trust.ReleaseByDigest(t.Swarm().Active(manifest.DefaultComponent).Digest)
		c.Remove = []trust.Listed{active}
	case "remove-unused":
		unused, _ := t.Trust.Release("maps", "1")
		c.Remove = []trust.Listed{unused}
	case "date":
		at = at.AddDate(200, 0, 0)
	default:
		t.ts.Fatalf("unknown misuse %q", what)
	}
	return t.propose(ctx, t.forge(t.draft(c, at), t.release, t.job, 1), nil)
}

func (t *thief) draft(c trust.Change, at time.Time) *trust.Bundle {
	b, err := trust.Draft(t.Trust.Bundle(), c, at)
	t.ts.Check(err)
	return b
}

// forge signs b whether or not the keys have the roles. It raises the versions by step.
func (t *thief) forge(b *trust.Bundle, owner, operator ed25519.PrivateKey, step int64) *trust.Bundle {
	pin := func(data []byte, version int64) *metadata.MetaFiles {
		d := manifest.Sum(data)
		return &metadata.MetaFiles{Version: version, Length: int64(len(data)), Hashes: metadata.Hashes{"sha256": d[:]}}
	}
	now := t.Trust.Ref()
	targets, snapshot, timestamp := int64(now.Targets)+step, int64(now.Snapshot)+step, int64(now.Timestamp)+step
	if last := len(b.Roots) - 1; last >= int(now.Root) {
		b.Roots[last] = resign(t.ts, b.Roots[last], owner, func(*metadata.RootType) {})
	}
	b.Targets = resign(t.ts, b.Targets, owner, func(m *metadata.TargetsType) { m.Version = targets })
	b.Snapshot = resign(t.ts, b.Snapshot, operator, func(m *metadata.SnapshotType) { m.Version, m.Meta["targets.json"] = snapshot, pin(b.Targets, targets) })
	b.Timestamp = resign(t.ts, b.Timestamp, operator, func(m *metadata.TimestampType) {
		m.Version, m.Meta["snapshot.json"] = timestamp, pin(b.Snapshot, snapshot)
	})
	return b
}

// resign edits a TUF document, and replaces its signatures.
func resign[T metadata.Roles](ts *testscript.TestScript, data []byte, key ed25519.PrivateKey, edit func(*T)) []byte {
	m, err := new(metadata.Metadata[T]).FromBytes(data)
	ts.Check(err)
	edit(&m.Signed)
	payload, err := cjson.EncodeCanonical(m.Signed)
	ts.Check(err)
	public, err := metadata.KeyFromPublicKey(key.Public())
	ts.Check(err)
	id, err := public.ID()
	ts.Check(err)
	m.Signatures = []metadata.Signature{{KeyID: id, Signature: ed25519.Sign(key, payload)}}
	data, err = m.ToBytes(false)
	ts.Check(err)
	return data
}

// propose sends b and a roster, which may be nil, to the leader. It writes them into the agent's store,
// because the agent would verify them first. If the leader accepts, propose waits until the agent has b.
func (t *thief) propose(ctx context.Context, b *trust.Bundle, roster *member.Roster) error {
	store := func(kind join.DocumentKind, data []byte) manifest.Digest {
		d, err := kind.Digest(data)
		t.ts.Check(err)
		dir := filepath.Join(t.dir, "docs", string(kind))
		t.ts.Check(errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, d.String()), data, 0o600)))
		return d
	}
	p := rollout.Publish{
		Format: rollout.PublishFormat, Swarm: t.Status.Swarm, ExpectTrust: t.Trust.Ref().Digest, ExpectRoster: t.RosterRef.Digest,
		Trust: t.Trust.Ref(), Roster: t.RosterRef, Roles: t.Trust.Roles(),
	}
	if set, err := trust.Open(t.Trust.Root(), b, nil, time.Time{}); err == nil { // otherwise the leader must report the error
		p.Trust, p.Roles = set.Ref(), set.Roles()
	}
	p.Trust.Digest = store(join.TrustDocument, b.Encode())
	if roster != nil {
		e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(p.Swarm), roster).Sign(t.job)
		p.Roster = order.RosterRef{Epoch: roster.Epoch, Digest: store(join.RosterDocument, e.Encode())}
	}
	if _, err := t.Client.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindPublish, Publish: p.Seal().Sign(t.job).Encode()}); err != nil {
		return err
	}
	for _, err := range t.Client.Watch(ctx) {
		t.ts.Check(errors.Join(err, t.Refresh(ctx)))
		if t.Trust.Ref() == p.Trust {
			return nil
		}
	}
	return ctx.Err()
}

// decrypt tries all keys of the job on the first secret of the active settings.
func (t *thief) decrypt(ctx context.Context) (err error) {
	doc, err := t.FetchConfig(ctx, t.Swarm().Active(fleetconfig.Component))
	t.ts.Check(err)
	secret := doc.Entries[slices.IndexFunc(doc.Entries, func(e fleetconfig.Entry) bool { return e.Secret != nil })].Secret
	for _, key := range []ed25519.PrivateKey{t.job, t.release, t.cred.MemberKey(), t.cred.BuilderKey()} {
		if _, err = secret.Open(key); !errors.Is(err, fleetconfig.ErrNotRecipient) {
			break
		}
	}
	return err
}

// stall starts a rollout of maps3.star with a false list of robots. The voters would never sign the result.
func (t *thief) stall(ctx context.Context) error {
	b, err := bundle.Open(t.ts.MkAbs("maps3.star"))
	t.ts.Check(err)
	rel, p := b.Release(), rollout.DefaultPlan()
	t.ts.Check(b.Close())
	p.Swarm, p.Component, p.Release = t.Status.Swarm, rel.Component, rel.Ref()
	p.Created, p.Expires = time.Now().Unix(), time.Now().Add(time.Hour).Unix()
	x, err := rollout.NewExtract(&p, rel, t.Roster, t.RosterRef, t.Trust.Ref().Digest)
	t.ts.Check(err)
	x.Keys[0] ^= 1
	plan := p.Seal().Sign(t.job)
	in := rollout.Intent{
		Format: rollout.IntentFormat, Swarm: p.Swarm, Counter: uint64(time.Now().UnixNano()), Verb: rollout.VerbStart, Plan: plan.Digest(), Extract: x.Digest(),
	}
	_, err = t.Client.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindStart, Start: &rollout.Start{
		Intent: in.Seal().Sign(t.job).Encode(), Plan: plan.Encode(), Release: rel.Encode(), Extract: x,
	}})
	return err
}

// bootstrap offers the agent a new generation that the job's key has signed.
func (t *thief) bootstrap(ctx context.Context) error {
	hand, err := t.Client.Handover(ctx)
	t.ts.Check(err)
	s, err := node.NewSuccession(t.Status.Swarm, hand, node.Successors{Trust: t.Trust, Keys: []ed25519.PrivateKey{t.job}})
	t.ts.Check(err)
	_, err = t.Client.Succeed(ctx, s)
	return err
}
