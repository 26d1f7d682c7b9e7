package node

import (
	"github.com/starling-swarm/starling/node/internal/images/maintenance"
	"github.com/starling-swarm/starling/node/internal/images/transfer"
	"github.com/starling-swarm/starling/node/internal/inspect/diagnostics"
	"github.com/starling-swarm/starling/node/internal/membership/admin"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
)

// The types and constants of the API are defined in the internal packages that use them, which also
// document their fields.

// Network types; see Config.Network. Network is the interface, and OSNetwork its default
// implementation. MobileNetwork and LocalNetwork are optional extensions, for address changes and
// for the discovery of nearby members.
type (
	LocalNetwork  = network.LocalNetwork
	MobileNetwork = network.MobileNetwork
	Neighbour     = network.Neighbour
	Network       = network.Network
	OSNetwork     = network.OSNetwork
)

// The results of Node.Status, Node.Nodes, Node.Releases, Node.Rollouts, Node.Explain and
// Node.Events, and their parts. The local API serves them as JSON.
type (
	ComponentView     = model.ComponentView
	Condition         = model.Condition
	CongestionControl = model.CongestionControl
	CongestionReason  = model.CongestionReason
	Departure         = model.Departure
	Event             = model.Event
	Explanation       = model.Explanation
	GateView          = model.GateView
	LeaseView         = model.LeaseView
	LevelView         = model.LevelView
	LevelWait         = model.LevelWait
	LinkRate          = model.LinkRate
	MemberCounts      = model.MemberCounts
	MirroredImage     = model.MirroredImage
	NodeView          = model.NodeView
	Nodes             = model.Nodes
	OrderView         = model.OrderView
	PeerFaults        = model.PeerFaults
	PlanTransfer      = model.PlanTransfer
	ProgramState      = model.ProgramState
	Quorum            = model.Quorum
	ReleaseName       = model.ReleaseName
	ReleaseView       = model.ReleaseView
	Releases          = model.Releases
	ReportView        = model.ReportView
	RolloutCounts     = model.RolloutCounts
	RolloutDetail     = model.RolloutDetail
	RolloutView       = model.RolloutView
	Rollouts          = model.Rollouts
	RunsOn            = model.RunsOn
	Seed              = model.Seed
	SelectionView     = model.SelectionView
	Self              = model.Self
	SigningView       = model.SigningView
	Status            = model.Status
	SwarmComponent    = model.SwarmComponent
	Transfer          = model.Transfer
	TrustView         = model.TrustView
	Voter             = model.Voter
	Wait              = model.Wait
	Warning           = model.Warning
)

// The requests of Node.SetGate and Node.SetProgram.
type (
	GateRequest    = programs.GateRequest
	ProgramRequest = programs.ProgramRequest
)

// The request and result types of Node.Conditions and Node.SetConditions.
type (
	ConditionView     = transfer.ConditionView
	Conditions        = transfer.Conditions
	ConditionsRequest = transfer.ConditionsRequest
)

// Halting is the result of Node.Halt: it lists the members that have received a freeze token.
type (
	Halting = metadata.Halting
)

// Reached is the result of Node.Reach.
type (
	Reached = discovery.Reached
)

// Types for administering a swarm: invites, publications, revoking and replacing members, restoring
// an operator's node (Heir), and key rotation (Handover, Successors, Succession).
type (
	Handover       = admin.Handover
	Heir           = admin.Heir
	InviteRequest  = admin.InviteRequest
	Publication    = admin.Publication
	ReplaceRequest = admin.ReplaceRequest
	Replacement    = admin.Replacement
	Revocation     = admin.Revocation
	Succession     = admin.Succession
	Successors     = admin.Successors
	VotersChange   = admin.VotersChange
	VotersRequest  = admin.VotersRequest
)

// Types for local images: importing, exporting, listing, verifying and removing them, delta packs,
// and the progress of these operations (Work).
type (
	CheckedImage = maintenance.CheckedImage
	Collected    = maintenance.Collected
	Exporting    = maintenance.Exporting
	Import       = maintenance.Import
	PackView     = maintenance.PackView
	Packs        = maintenance.Packs
	StoreCheck   = maintenance.StoreCheck
	StoreView    = maintenance.StoreView
	StoredImage  = maintenance.StoredImage
	Watermark    = maintenance.Watermark
	Work         = maintenance.Work
	Works        = maintenance.Works
)

// Types for the system packages of robots.
type (
	MemberPackages   = diagnostics.MemberPackages
	Packages         = diagnostics.Packages
	PackagesRequest  = diagnostics.PackagesRequest
	PackagesResponse = diagnostics.PackagesResponse
	ReleasePackages  = diagnostics.ReleasePackages
)

// Diagnostic types: rollout progress (Course), diagnostic bundles (Evidence), facts, links, logs,
// metrics and their configuration (Measure), a member's local details (Own), and disk space checks
// (Room).
type (
	Course          = diagnostics.Course
	CourseMetric    = diagnostics.CourseMetric
	CourseStage     = diagnostics.CourseStage
	EvidencePiece   = diagnostics.EvidencePiece
	EvidenceRequest = diagnostics.EvidenceRequest
	Facts           = diagnostics.Facts
	Link            = diagnostics.Link
	Links           = diagnostics.Links
	LogLine         = diagnostics.LogLine
	LogPage         = diagnostics.LogPage
	Logs            = diagnostics.Logs
	LogsRequest     = diagnostics.LogsRequest
	Measure         = diagnostics.Measure
	MetricDay       = diagnostics.MetricDay
	MetricTrouble   = diagnostics.MetricTrouble
	MetricView      = diagnostics.MetricView
	MetricsView     = diagnostics.MetricsView
	OwnLink         = diagnostics.OwnLink
	OwnProbe        = diagnostics.OwnProbe
	OwnProgram      = diagnostics.OwnProgram
	OwnView         = diagnostics.OwnView
	PiecesView      = diagnostics.PiecesView
	RobotRoom       = diagnostics.RobotRoom
	Room            = diagnostics.Room
)

// Download conditions, the values of CongestionReason, the schema names of JSON documents, limits
// and defaults. The package that defines a constant documents it.
const (
	Charging              = model.Charging
	CollectedSchema       = model.CollectedSchema
	ConditionsSchema      = model.ConditionsSchema
	CongestionDenied      = model.CongestionDenied
	CongestionFailed      = model.CongestionFailed
	CongestionMissing     = model.CongestionMissing
	CongestionUnsupported = model.CongestionUnsupported
	DepartureSchema       = model.DepartureSchema
	ExplainSchema         = model.ExplainSchema
	GateSchema            = model.GateSchema
	Idle                  = model.Idle
	LinksSchema           = model.LinksSchema
	NodesSchema           = model.NodesSchema
	PacksSchema           = model.PacksSchema
	ReachSchema           = model.ReachSchema
	ReleasesSchema        = model.ReleasesSchema
	RolloutDetailSchema   = model.RolloutDetailSchema
	RolloutsSchema        = model.RolloutsSchema
	RoomSchema            = model.RoomSchema
	StatusSchema          = model.StatusSchema
	Still                 = model.Still
	StoreCheckSchema      = model.StoreCheckSchema
	StoreSchema           = model.StoreSchema
	WorksSchema           = model.WorksSchema

	CourseSchema   = diagnostics.CourseSchema
	EvidenceSchema = diagnostics.EvidenceSchema
	FactsSchema    = diagnostics.FactsSchema
	LogsSchema     = diagnostics.LogsSchema
	MaxOwnLinks    = diagnostics.MaxOwnLinks
	MaxPieceParts  = diagnostics.MaxPieceParts
	MetricsSchema  = diagnostics.MetricsSchema
	OwnSchema      = diagnostics.OwnSchema

	DefaultInviteLife   = admin.DefaultInviteLife
	MaxInviteLife       = admin.MaxInviteLife
	MaxPublicationBytes = admin.MaxPublicationBytes
	ReplacementSchema   = admin.ReplacementSchema
	VotersChangeSchema  = admin.VotersChangeSchema

	DefaultProfile = cluster.DefaultProfile
	SpareLabel     = cluster.SpareLabel
)

// AllConditions lists the known conditions.
var AllConditions = model.AllConditions

type (
	// A RollbackDelivery lists the members that have received a rollback without a quorum.
	RollbackDelivery = model.RollbackDelivery
	// A DiscardedDecision was lost when split histories joined.
	DiscardedDecision = model.DiscardedDecision
	// Knowledge is the result of Node.CatchUp.
	Knowledge = admin.Knowledge
	// A PendingRollback is a rollback that the voters have yet to record.
	PendingRollback = model.PendingRollback
)

// InterfaceNetwork is an optional extension of Network that describes the machine's interfaces.
type (
	Interface        = network.Interface
	InterfaceKind    = network.InterfaceKind
	InterfaceNetwork = network.InterfaceNetwork
)

// The values of InterfaceKind.
const (
	InterfaceCellular = network.InterfaceCellular
	InterfaceTunnel   = network.InterfaceTunnel
	InterfaceWired    = network.InterfaceWired
	InterfaceWireless = network.InterfaceWireless
)
