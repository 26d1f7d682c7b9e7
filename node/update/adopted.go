package update

import "github.com/starling-swarm/starling/artifacts/manifest"

// Adopted stands in a slot for the program that a robot ran before Starling came. It is no
// release: nobody has signed it, and any release may take its place.
var Adopted = manifest.Ref{Version: "adopted", Digest: manifest.Sum([]byte("starling: what this robot ran before"))}

// Packaged is the same for the program that holds the node: the one that somebody has installed on the robot.
var Packaged = manifest.Ref{Version: "installed", Digest: manifest.Sum([]byte("starling: the agent that was installed here"))}
