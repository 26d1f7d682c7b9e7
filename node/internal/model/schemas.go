package model

// The schemas of what a node shows. A number rises when a key changes its meaning or goes;
// new keys may come at any time.
const (
	StatusSchema     = "starling.status/v1"
	NodesSchema      = "starling.nodes/v1"
	LinksSchema      = "starling.links/v1"
	ExplainSchema    = "starling.explain/v1"
	ConditionsSchema = "starling.conditions/v1"
	GateSchema       = "starling.gate/v1" // of a GateView that stands alone
	ReachSchema      = "starling.reached/v1"

	ReleasesSchema = "starling.releases/v1"
	RolloutsSchema = "starling.rollouts/v1"
	// RolloutDetailSchema is that of one rollout with its history; the command line
	// prints one without it as starling.rollout/v1.
	RolloutDetailSchema = "starling.rollout-detail/v1"

	StoreSchema      = "starling.store/v1"
	StoreCheckSchema = "starling.storecheck/v1"
	CollectedSchema  = "starling.collected/v1"
	PacksSchema      = "starling.packs/v1"
	RoomSchema       = "starling.room/v1"
	WorksSchema      = "starling.works/v1"
)
