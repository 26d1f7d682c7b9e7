package main

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"os"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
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

// misuse implements the script command "misuse WHAT CREDENTIAL SOCKET". It sends a request that no
// starling command makes through that agent, with the credential and the release key "ci". It prints the
// swarm's refusal, or "accepted".
func misuse(ts *testscript.TestScript, _ bool, args []string) {
	cred, err := keystore.ReadCredential(ts.MkAbs(args[1]))
	ts.Check(err)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	v := &operator.Operator{Client: api.Dial(ts.MkAbs(args[2]))}
	defer v.Client.Close()
	ts.Check(v.Refresh(ctx))
	releaseKey, _ := namedKey("ci")
	signers := trust.Signers{Owner: []ed25519.PrivateKey{releaseKey}, Operator: []ed25519.PrivateKey{cred.OperatorKey()}}
	publish := func(c trust.Change, at time.Time) error {
		b, err := trust.Draft(v.Trust.Bundle(), c, at)
		ts.Check(err)
		if b, err = trust.CoSign(b, signers, at); err != nil {
			return err
		}
		return v.PublishChange(ctx, cred.OperatorKey(), b, nil, 0)
	}
	c := trust.Change{Keyring: v.Trust.Keyring()}
	switch args[0] {
	case "roles":
		for _, role := range c.Delegated() {
			*role = envelope.Only(envelope.KeyOf(cred.OperatorKey()))
		}
		err = publish(c, time.Now())
	case "owners":
		c.Owner, c.Release = envelope.Only(envelope.KeyOf(releaseKey)), nil
		err = publish(c, time.Now())
	case "withdraw":
		err = publish(v.Trust.Withdrawal(v.Trust.Releases()[:1], false), time.Now())
	case "remove":
		active, _ := v.Trust.ReleaseByDigest(v.Swarm().Active(manifest.DefaultComponent).Digest)
		c.Remove = []trust.Listed{active}
		err = publish(c, time.Now())
	case "date":
		err = publish(c, time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC))
	case "level":
		_, err = v.Client.RaiseLevel(ctx, order.Level+1)
	case "variables":
		_, err = v.Client.Variables(ctx, "r01")
	default:
		ts.Fatalf("unknown misuse %q", args[0])
	}
	if err == nil {
		fmt.Fprintln(ts.Stdout(), "accepted")
		return
	}
	fmt.Fprintln(ts.Stdout(), err)
}
