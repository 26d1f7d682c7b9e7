// Supervised is an application that embeds a node, and is updated by it.
//
//	supervised DIR INVITE
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/join"
)

// version is set by the linker.
var version = "installed"

func main() {
	if err := run(os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func run(dir, inviteFile string) error {
	ctx, restart := context.WithCancel(context.Background())
	defer restart()
	self, err := node.Supervise(dir, "app", restart, slog.Default())
	if err != nil {
		return err
	}
	fmt.Println(version)
	if version == "broken" {
		return errors.New("no wheels")
	}
	text, err := os.ReadFile(inviteFile)
	if err != nil {
		return err
	}
	invite, err := join.Parse(text)
	if err != nil {
		return err
	}
	n, err := node.New(node.Config{Dir: dir, Invite: invite, Components: []node.Component{{Name: "app", Installer: self}}, Log: slog.Default()})
	if err != nil {
		return err
	}
	return errors.Join(n.Run(ctx), n.Close())
}
