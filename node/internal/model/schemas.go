package model

// The schema names of a node's JSON documents. The version increases when a key is removed or
// changes its meaning. New keys may be added at any time.
const (
	StatusSchema     = "starling.status/v1"
	NodesSchema      = "starling.nodes/v1"
	LinksSchema      = "starling.links/v1"
	ExplainSchema    = "starling.explain/v1"
	ConditionsSchema = "starling.conditions/v1"
	GateSchema       = "starling.gate/v1" // for a GateView that is not part of another document
	ReachSchema      = "starling.reached/v1"

	ReleasesSchema = "starling.releases/v1"
	RolloutsSchema = "starling.rollouts/v1"
	// RolloutDetailSchema is the schema of one rollout with its events. The command line prints a
	// rollout without events as starling.rollout/v1.
	RolloutDetailSchema = "starling.rollout-detail/v1"

	StoreSchema      = "starling.store/v1"
	StoreCheckSchema = "starling.storecheck/v1"
	CollectedSchema  = "starling.collected/v1"
	PacksSchema      = "starling.packs/v1"
	RoomSchema       = "starling.room/v1"
	WorksSchema      = "starling.works/v1"
)
