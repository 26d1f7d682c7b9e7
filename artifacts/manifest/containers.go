package manifest

// Drivers for variants that podman or docker runs. Such a variant lists its driver as a
// requirement, so that a robot that does not support the driver defers the release.
const (
	ContainerDriver = "container" // one image
	ComposeDriver   = "compose"   // a compose file and the images that it uses
)

// ComposeImages is the directory next to a compose file that holds its images, in the format of
// docker load. Its presence distinguishes a compose release from a program that merely contains a
// compose file.
const ComposeImages = "starling-images"

// ComposeGrace is the file with the longest stop_grace_period of the services, as a JSON number of
// seconds. It exists only if a service sets one.
const ComposeGrace = ComposeImages + "/grace.json"

// ComposeServices is the JSON list of the services that compose starts. A release is unhealthy
// while one of them is missing.
const ComposeServices = ComposeImages + "/services.json"

// ComposeFiles lists the file names of compose files.
var ComposeFiles = []string{"compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"}
