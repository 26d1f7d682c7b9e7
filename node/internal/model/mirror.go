package model

import "github.com/starling-swarm/starling/artifacts/human"

// DepartureSchema is the schema of Departure.
const DepartureSchema = "starling.departure/v1"

// A Departure reports whether the swarm can continue without this node.
type Departure struct {
	Schema string `json:"schema"`
	// Safe is true if other members have all images and metadata that the robots need from this node.
	Safe bool `json:"safe"`
	// Text names the members that have the images or, if Safe is false, summarizes Missing.
	Text string `json:"text"`
	// Missing describes each thing that only this node has. It is empty if Safe is true.
	Missing []string `json:"missing"`
}

// A MirroredImage is an image that a base station keeps for the robots.
type MirroredImage struct {
	Release ReleaseName `json:"release"`
	// Variant is empty, and Bytes is 0, until the release's document has been downloaded.
	Variant  string `json:"variant"`
	Bytes    int64  `json:"bytes"`
	Progress uint16 `json:"progress_permille"` // 1000 if the image is complete and verified
	// Needed reports that the release is active or rolling out, and that the variant matches a robot.
	Needed  bool   `json:"needed"`
	Problem string `json:"problem,omitempty"` // why the download has failed; it is retried
	// DiskFull reports that the download has failed because the image does not fit on the disk.
	DiskFull bool `json:"disk_full,omitempty"`
}

// DescribeImage names a variant of a release, as in "app 1.2 (variant mk1)". The variant may be empty.
func DescribeImage(r *ReleaseName, variant string) string {
	if variant == "" {
		return r.Component + " " + r.String()
	}
	return r.Component + " " + r.String() + human.VariantSuffix(variant)
}
