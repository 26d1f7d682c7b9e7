package manifest

// Drivers of variants that podman or docker runs. A variant of theirs requires them by name, so that a robot
// which does not know them puts the release off.
const (
	ContainerDriver = "container" // one image
	ComposeDriver   = "compose"   // a compose file, with the images that it names
)

// ComposeImages is the folder beside a compose file with its images, in the form that docker load reads. Its
// name is what tells such a release from a program that only has a compose file in it.
const ComposeImages = "starling-images"

// ComposeGrace holds, as a JSON number of seconds, the longest stop_grace_period of its services, if one has any.
const ComposeGrace = ComposeImages + "/grace.json"

// ComposeServices lists, as JSON, the services that compose starts: a release is not well while one is missing.
const ComposeServices = ComposeImages + "/services.json"

// ComposeFiles are what compose files are called.
var ComposeFiles = []string{"compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"}
