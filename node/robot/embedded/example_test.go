package embedded_test

import (
	"context"
	"log"
	"time"

	"github.com/starling-swarm/starling/node/robot/embedded"
)

func ExampleStart() {
	n, err := embedded.Start(embedded.Options{Dir: "/var/lib/rover", Invite: "/etc/rover/invite.json"})
	if err != nil {
		log.Fatal(err)
	}
	log.Print("speed limit: ", n.Setting("MAX_SPEED", "0.5"))

	<-n.Context().Done() // the robot's work goes here
	if err := n.Close(); err != nil {
		log.Fatal(err)
	}
}

func ExampleNode_Context() {
	n, err := embedded.Start(embedded.Options{Dir: "/var/lib/rover"})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Close()
	for {
		select {
		case <-n.Context().Done():
			log.Print("parking: ", context.Cause(n.Context()))
			return
		case <-time.After(time.Second):
			log.Print("driving")
		}
	}
}

func ExampleNode_Close() {
	n, err := embedded.Start(embedded.Options{Dir: "/var/lib/rover"})
	if err != nil {
		log.Fatal(err)
	}
	<-n.Context().Done()
	if err := n.Close(); err != nil {
		log.Fatal("the node has failed: ", err)
	}
}
