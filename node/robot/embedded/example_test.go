package embedded_test

import (
	"log"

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
