package update

import "github.com/starling-swarm/starling/artifacts/manifest"

// Adopted is the placeholder release for the program that a robot ran before Starling was
// installed. It is unsigned, and any release may replace it.
var Adopted = manifest.Ref{Version: "adopted", Digest: manifest.Sum([]byte("starling: what this robot ran before"))}

// Packaged is the placeholder release for the agent that was installed on the robot, outside any
// rollout.
var Packaged = manifest.Ref{Version: "installed", Digest: manifest.Sum([]byte("starling: the agent that was installed here"))}
