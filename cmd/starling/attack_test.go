package main

import (
	"context"
	"crypto/ed25519"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// Each script in testdata/attack tests one row of the table in cmd/docs/security.md. It runs after the common
// setup in testdata/attack/swarm.
func TestAttack(t *testing.T) {
	if os.Getenv("STARLING_LONG") == "" {
		t.Skip("starts a swarm for each row: set STARLING_LONG=1")
	}
	swarm, err := os.ReadFile("testdata/attack/swarm")
	require.NoError(t, err)
	rows, err := filepath.Glob("testdata/attack/*.txtar")
	require.NoError(t, err)
	dir := t.TempDir()
	for _, file := range rows {
		row, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, filepath.Base(file)), slices.Concat(swarm, row), 0o600))
	}
	params := scriptParams(t, dir)
	params.Cmds["lastword"], params.Cmds["unpack"], params.Cmds["misuse"] = lastWord, unpackCredential, misuse
	testscript.Run(t, params)
}

// lastWord implements the script command "lastword KEYFILE SOCKET". It uses an operator's key to
// freeze updates and re-bootstrap the swarm through that agent, each with the highest possible
// counter. No starling command can do this.
func lastWord(ts *testscript.TestScript, _ bool, args []string) {
	key, _, err := trust.OpenKey([]byte(ts.ReadFile(args[0])), []byte(ts.Getenv("STARLING_PASSPHRASE")))
	ts.Check(err)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	v := &operator.Operator{Client: api.Dial(ts.MkAbs(args[1]))}
	defer v.Client.Close()
	ts.Check(v.Refresh(ctx))
	t := halt.Token{Format: halt.Format, Swarm: v.Status.Swarm, Counter: math.MaxUint64, Halted: true, Reason: "for good"}
	_, err = v.Client.Halt(ctx, t.Seal().Sign(key).Encode())
	ts.Check(err)

	hand, err := v.Client.Handover(ctx)
	ts.Check(err)
	s, err := node.NewSuccession(t.Swarm, hand, node.Successors{Trust: v.Trust, Keys: []ed25519.PrivateKey{key}})
	ts.Check(err)
	docs, err := join.DecodeMetaReply(s.Documents)
	ts.Check(err)
	g, _, err := order.OpenGenesis(docs.Genesis, t.Swarm, envelope.Only(envelope.KeyOf(key)))
	ts.Check(err)
	g.Order.Generation, g.Order.Time = math.MaxUint32, time.Now().AddDate(100, 0, 0).Unix()
	docs.Genesis = g.Seal().Sign(key).Encode()
	s.Documents = canonical.Encode(docs)
	_, err = v.Client.Succeed(ctx, s)
	ts.Check(err)
}

// stateless implements the script command "stateless KEYFILE SOCKET". It re-bootstraps the swarm as an
// older command does, without the voters' state.
func stateless(ts *testscript.TestScript, _ bool, args []string) {
	key, _, err := trust.OpenKey([]byte(ts.ReadFile(args[0])), []byte(ts.Getenv("STARLING_PASSPHRASE")))
	ts.Check(err)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	v := &operator.Operator{Client: api.Dial(ts.MkAbs(args[1]))}
	defer v.Client.Close()
	ts.Check(v.Refresh(ctx))
	hand, err := v.Client.Handover(ctx)
	ts.Check(err)
	s, err := node.NewSuccession(v.Status.Swarm, hand, node.Successors{Trust: v.Trust, Keys: []ed25519.PrivateKey{key}})
	ts.Check(err)
	_, err = v.Client.Succeed(ctx, s)
	ts.Check(err)
}
