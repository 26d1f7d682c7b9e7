package operator_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/operator"
)

// Example builds a release, signs it, and rolls it out to a swarm of two robots.
func Example() {
	ctx := context.Background()
	swarm, stop := startSwarm(ctx) // two robots, and the operator's node
	defer stop()
	op := must(operator.Connect(ctx, swarm.client, operator.StaticKey(swarm.operatorKey)))

	// Build the release.
	file := filepath.Join(swarm.dir, "app-1.0.star")
	release := must(operator.Build(ctx, &bundle.Spec{
		Component: "app", Version: "1.0", Counter: 1,
		Variants: []bundle.VariantSpec{{Name: "all", Path: swarm.source}},
	}, operator.BuildOptions{File: file, Key: newKey()}))

	// Publish it with the owner's signature, which allows robots to run it, and import its images
	// into the node.
	signers := trust.Signers{Owner: []ed25519.PrivateKey{swarm.ownerKey}, Operator: []ed25519.PrivateKey{swarm.operatorKey}}
	must(op.Publish(ctx, must(trust.Publish(op.Trust.Bundle(), []*manifest.Release{release}, signers, time.Now()))))
	must(op.Client.Import(ctx, file))
	check(op.Refresh(ctx))

	// Roll it out: one canary, then the rest. The default soak times are hours.
	plan := rollout.DefaultPlan()
	plan.MinHealthySeconds, plan.CanaryGate.SoakSeconds, plan.CanaryGate.ExposureSeconds = 1, 1, 1
	plan.WaveGate.SoakSeconds, plan.SoakGate.SoakSeconds = 0, 0
	draft := must(op.Plan(ctx, operator.PlanRequest{Plan: &plan, Version: "1.0"}))
	started := must(op.Start(ctx, draft, operator.StartOptions{}))

	result := must(operator.Watch(ctx, op.Client, started.ID, nil, nil))
	fmt.Println(&result.Release, "is", result.Status, "on", draft.Preview.Robots-len(result.Missing), "robots")
	// Output: 1.0 is done on 2 robots
}

// An exampleSwarm is a swarm whose nodes run in this process.
type exampleSwarm struct {
	dir, source           string // source holds a program
	ownerKey, operatorKey ed25519.PrivateKey
	client                *api.Client // connected to the operator's node
}

// startSwarm bootstraps a swarm of two robots that run nothing yet.
func startSwarm(ctx context.Context) (s exampleSwarm, stop func()) {
	s = exampleSwarm{dir: must(os.MkdirTemp("", "example")), ownerKey: newKey(), operatorKey: newKey()}
	s.source = filepath.Join(s.dir, "source")
	check(os.Mkdir(s.source, 0o755))
	check(os.WriteFile(filepath.Join(s.source, "run"), []byte("#!/bin/sh\nexec sleep 600\n"), 0o755))

	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	run := func(cfg node.Config) *node.Node {
		cfg.Profile, cfg.Gossip, cfg.Bulk, cfg.Control = "local", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
		n := must(node.New(cfg))
		running.Go(func() { check(errors.Join(n.Run(ctx), n.Close())) })
		<-n.Ready()
		return n
	}

	signers := trust.Signers{Owner: []ed25519.PrivateKey{s.ownerKey}, Operator: []ed25519.PrivateKey{s.operatorKey}}
	root := must(trust.Init([]envelope.Key{envelope.KeyOf(s.ownerKey)}, 1, []envelope.Key{envelope.KeyOf(s.operatorKey)}, signers, time.Now()))
	check(node.Found(filepath.Join(s.dir, "laptop"), "orchard", "laptop", root, s.operatorKey))
	laptop := run(node.Config{Dir: filepath.Join(s.dir, "laptop"), OperatorKey: s.operatorKey})
	socket := filepath.Join(s.dir, "api.sock")
	listener := must(api.Listen(ctx, socket))
	running.Go(func() { check(api.New(laptop, api.Options{}).Serve(ctx, listener)) })
	s.client = api.Dial(socket)

	invite := must(laptop.Invite(ctx, node.InviteRequest{Uses: 2}))
	for _, name := range []string{"r1", "r2"} {
		driver := installtest.New(filepath.Join(s.dir, name+"-slots"), func(manifest.Ref) installtest.Behaviour { return installtest.Behaviour{} })
		run(node.Config{Dir: filepath.Join(s.dir, name), Name: name, Invite: invite, Components: []node.Component{{Installer: driver}}})
	}
	must(s.client.Begin(ctx, 1))
	for status, err := range s.client.Watch(ctx) {
		if check(err); status.Quorum.OK && status.Quorum.Leader != "" {
			break
		}
	}
	return s, func() {
		s.client.Close()
		cancel()
		running.Wait()
		check(store.Remove(s.dir)) // images are read-only
	}
}

func newKey() ed25519.PrivateKey {
	_, key, err := ed25519.GenerateKey(nil)
	check(err)
	return key
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
