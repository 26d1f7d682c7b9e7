package api

import (
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/join"
)

// A route describes one operation of openapi.yaml. in and out are a value of the body's type, or
// octets. out may also be streamed.
type route struct {
	pattern, id, summary, text string
	params                     []param
	in                         any
	example                    string // an example of in, for JSON bodies
	out                        any
}

// A param is a path parameter if the pattern names it, a header if its name has a capital letter,
// and otherwise a query parameter.
type param struct {
	name, kind, text string
	enum             []string
}

// octets stands for a binary body. Its value describes the content.
type octets string

// streamed maps the names of server-sent events to their types.
type streamed object

var (
	aMember    = []param{{name: "id", kind: "string", text: "The member's name."}}
	aRollout   = []param{{name: "id", kind: "integer", text: "The rollout's number."}}
	aRelease   = []param{{name: "component", kind: "string", text: "The component; `app` unless a release names another."}, {name: "version", kind: "string", text: "The release's version."}}
	ofOperator = " Only on an operator's node."
)

const eventsText = `Streams past events, oldest first, and then new ones. Each event has its number as ` + "`id`" + `, and numbers increase by one. Without a position,
the stream starts at the oldest event that the node retains. To resume, send the last number received; an EventSource does this automatically.

An event named ` + "`gap`" + ` has no id and reports that the node does not have the events before the next one. If its ` + "`to`" + ` is 0,
the history was reset and the stream restarts with lower numbers. A keep-alive comment is sent every 15 seconds. A client that blocks a write for
10 seconds is disconnected, and may resume.`

var lookRoutes = []route{
	{pattern: "GET /v1/status", id: "getStatus", summary: "The swarm as this node sees it", out: node.Status{},
		text: "Includes warnings and suggested next steps. Also available before the node has joined."},
	{pattern: "GET /v1/health", id: "getHealth", summary: "Check the node's health", out: Health{},
		text: "Returns 200 if the node's internal check completes within two seconds, and otherwise 503 with the same document."},
	{pattern: "GET /v1/nodes", id: "listNodes", summary: "All members", out: node.Nodes{},
		text: "Lists the members, whether each is online, and its latest reports. Voters and operators' nodes receive all reports; other nodes have only their own."},
	{pattern: "GET /v1/nodes/{id}", id: "getNode", summary: "One member", params: aMember, out: nodeDoc{}, text: "Returns the same fields as the list of members."},
	{pattern: "GET /v1/nodes/{id}/own", id: "getOwnView", summary: "A member's local details", params: aMember, out: node.OwnView{},
		text: "The node requests the details (about 1 KiB) from the member: links, pieces, probes, update lock, disk and latest metrics. Probe failure messages are included only for callers that may read its logs. " +
			"The problem code is `partly` if the member does not respond, and `refused` if it runs an older Starling."},
	{pattern: "GET /v1/nodes/{id}/links", id: "getLinks", summary: "Round trip, loss and throughput of a member's links", params: aMember, out: node.Links{},
		text: "The node requests the measurements from the member and waits up to five seconds. " +
			"If the member does not respond or runs an older version, the response has only this node's measurement, and the reason in `unavailable`."},
	{pattern: "GET /v1/nodes/{id}/retry", id: "getRetry", summary: "The state of a retry on a robot", out: node.RetryStatus{},
		params: append(aMember[:1:1], param{name: "component", kind: "string", text: "The default is all components."}),
		text:   "Shows for each component whether the active release has failed, is being retried or is committed. An operator's node can query any robot; other nodes only themselves."},
	{pattern: "GET /v1/releases", id: "listReleases", summary: "Releases that the owner has signed", out: node.Releases{}, text: "Covers all components."},
	{pattern: "GET /v1/releases/{component}/{version}/bundle", id: "exportRelease", summary: "A release as a .star file", out: octets("A .star file."),
		params: append(aRelease[:2:2], param{name: "packs", kind: "boolean", text: "Include the delta packs that lead to the release. The default is false."}),
		text:   "If the export fails midway, the body is shorter than Content-Length."},
	{pattern: "GET /v1/fleet-config/{version}", id: "getFleetConfig", summary: "A signed version of the fleet configuration", out: octets("The file `config.json` of the release. Secrets in it are encrypted."),
		params: aRelease[1:2], text: "The node downloads the release from other members if necessary."},
	{pattern: "GET /v1/rollouts", id: "listRollouts", summary: "Rollouts", out: node.Rollouts{}, text: "For a finished rollout, only the data in this node's history may be available."},
	{pattern: "GET /v1/rollouts/{id}", id: "getRollout", summary: "One rollout and its history", params: aRollout, out: node.RolloutDetail{},
		text: "Includes the rollout's events from this node's history."},
	{pattern: "GET /v1/rollouts/{id}/course", id: "getCourse", summary: "The stages of a rollout", params: aRollout, out: node.Course{},
		text: "Returns the robots, checks and metric results of each stage, requested from a voter. Voters keep only the newest rollout and unfinished ones; other rollouts return 404."},
	{pattern: "GET /v1/explain", id: "explain", summary: "Explain the state of a rollout or a robot", out: node.Explanation{},
		params: []param{{name: "node", kind: "string", text: "A member's name. The default is to explain the latest rollout."}}, text: "Returns human-readable reasons and the next command."},
	{pattern: "GET /v1/alerts", id: "listAlerts", summary: "Active alerts", out: Alerts{},
		text: "Includes the state of the alert channels. A node that is embedded in another program raises no alerts and refuses the request."},
	{pattern: "GET /v1/metrics", id: "getMetrics", summary: "Metrics, facts and breached thresholds", out: node.MetricsView{}, text: "The metrics of another member are requested from that member.",
		params: []param{{name: "node", kind: "string", text: "A member's name. The default is this machine."}, {name: "day", kind: "boolean", text: "Include the last 24 hours of each metric."}}},
	{pattern: "GET /v1/facts", id: "listFacts", summary: "System, kernel, drivers and firmware of robots", out: node.Facts{}, text: "Covers all robots that respond within four seconds."},
	{pattern: "GET /v1/nodes/{id}/packages", id: "getPackages", summary: "A robot's system packages", params: aMember, out: node.MemberPackages{},
		text: "Compares them with the packages that its installed and its next releases were tested with. They are requested from the robot."},
	{pattern: "POST /v1/packages", id: "queryPackages", summary: "The system packages of robots, for a release", in: node.PackagesRequest{}, out: node.PackagesResponse{},
		text: "Read-only. Robots respond only to an operator's node. Those that do not respond within four seconds are omitted."},
	{pattern: "GET /v1/departure", id: "getDeparture", summary: "Whether this node may go offline", out: node.Departure{},
		text: "Checks that other members have the images and metadata that robots need from this node. The node queries the base stations, which may take a few seconds."},
	{pattern: "GET /v1/checkup", id: "getCheckup", summary: "Test the ports, MTU, links and clocks between this node and other members", out: node.Checkup{},
		params: []param{{name: "node", kind: "string", text: "A member's name. The default is a sample of up to 12 members."}},
		text:   "Returns the measurements of `starling doctor`, including this machine's disk and container engine. It takes several seconds if a port is blocked."},
	{pattern: "GET /v1/delivery", id: "getDelivery", summary: "Check whether members can download from this node", out: node.Delivery{},
		text: "Checks up to eight online robots and base stations, and responds as soon as one of them can."},
	{pattern: "GET /v1/store", id: "getStore", summary: "Cached images", out: node.StoreView{}, text: "Lists the images outside the slots, and why each is needed."},
	{pattern: "GET /v1/work", id: "listWork", summary: "Operations in progress", out: node.Works{}, text: "Returns the progress of this node's imports, delta pack builds and checks, oldest first."},
	{pattern: "POST /v1/room", id: "askRoom", summary: "Check which robots have disk space for a release", in: octets("The release's document, signed or not."), out: node.Room{},
		text: "Read-only. Robots that do not respond within four seconds are omitted."},
	{pattern: "GET /v1/gate", id: "getLock", summary: "The update lock", out: node.GateView{}, text: "Reports whether this robot may switch a component now, and who permits or blocks it.",
		params: []param{{name: "component", kind: "string", text: "Optional if the robot has only one component."}}},
	{pattern: "GET /v1/robot", id: "getRobot", summary: "This robot and the releases of its peers", out: node.RobotState{},
		params: []param{{name: "after", kind: "string", text: "Wait up to 30 s for a state with another tag."}}, text: "Peers need no voter to learn each other's releases."},
	{pattern: "GET /v1/conditions", id: "getConditions", summary: "Conditions for downloading images", out: node.Conditions{}, text: "Also reports whether they currently hold."},
	{pattern: "GET /v1/events", id: "streamEvents", summary: "Stream events", text: eventsText, out: streamed{{"message", node.Event{}}, {"gap", Gap{}}},
		params: []param{
			{name: "since", kind: "integer", text: "Send the events after this number."},
			{name: "Last-Event-ID", kind: "integer", text: "Like `since`, and takes precedence over it."},
		}},
	{pattern: "GET /v1/watch", id: "streamStatus", summary: "Stream the full status after each change", out: streamed{{"message", node.Status{}}},
		text: "Sends one status immediately, then at most four per second and at least one about every ten seconds. Events have no id and there are no gaps, because each status replaces the previous one."},
	{pattern: "GET /v1/trust", id: "getTrust", summary: "The signed trust metadata", out: octets("Trust metadata."), text: "Returns the newest version that this node has verified."},
	{pattern: "GET /v1/roster", id: "getRoster", summary: "The signed list of members", out: octets("A roster in its envelope."), text: "Returns the newest version that this node has verified."},
	{pattern: "GET /v1/documents/{kind}/{digest}", id: "getDocument", summary: "A document by its digest", out: octets("The document."),
		text: "The node fetches the document from another member if necessary. It checks the digest, but no signatures.",
		params: []param{
			{name: "kind", kind: "string", text: "The kind of document.", enum: []string{"plan", "report", "roster", "trust", "release", "manifest", "delta", "provenance"}},
			{name: "digest", kind: "string", text: "Its SHA-256, as it appears in other responses."},
		}},
}

var machineRoutes = []route{
	{pattern: "POST /v1/gate", id: "setLock", summary: "Permit, hold or release the update lock", out: node.GateView{},
		in: node.GateRequest{}, example: `{"action": "permit", "owner": "mission", "seconds": 120}`,
		text: "A lease lasts for the given seconds, at most a day. Each user in the socket's group has a separate namespace of owners."},
	{pattern: "POST /v1/conditions", id: "setConditions", summary: "Set download conditions", out: node.Conditions{},
		in: node.ConditionsRequest{}, example: `{"words": {"charging": true}, "seconds": 60}`, text: "Images are downloaded only while the conditions named in robot.yaml and in the plan hold."},
	{pattern: "POST /v1/metrics", id: "recordMetrics", summary: "Record metric values", out: Outcome{},
		in: measured{}, example: `{"values": {"path_error_m": 0.12}}`, text: "Values are recorded with the current time. Null values are ignored."},
	{pattern: "POST /v1/program", id: "setProgram", summary: "Stop, start or restart the program", out: node.ComponentView{},
		in: node.ProgramRequest{}, example: `{"action": "stop"}`, text: "A stopped program stays stopped until it is started or the machine reboots."},
	{pattern: "POST /v1/rollback", id: "rollBack", summary: "Roll back to the last committed slot", out: node.ComponentView{},
		in: rollbackRequest{}, example: `{"reason": "it veers to the left"}`, text: "Affects only this robot, and needs no key and no network."},
	{pattern: "POST /v1/nodes/{id}/retry", id: "retry", summary: "Try the active release again after it has failed", params: aMember, out: node.RetryStatus{},
		in: retryRequest{}, example: `{"component": "app"}`,
		text: "Responds when the retry has begun; `accepted` marks the components that it affects. An operator's node can name any robot; other nodes only themselves. " +
			"The problem code is `partly` if the robot does not respond, and `refused` if it runs an older Starling."},
	{pattern: "POST /v1/import", id: "importRelease", summary: "Import the images of a .star file", out: Imported{},
		in: importRequest{}, example: `{"path": "/media/stick/app-1.4.2.star"}`, text: "The node reads the file itself and then serves its images. `GET /v1/work` reports the progress."},
	{pattern: "POST /v1/store/verify", id: "verifyStore", summary: "Verify all images", out: node.StoreCheck{}, text: "Damaged data is not served afterwards."},
	{pattern: "POST /v1/store/gc", id: "collectStore", summary: "Remove unneeded images", out: node.Collected{},
		in: collectRequest{}, example: `{"dry_run": true}`, text: "With `dry_run`, only lists them."},
	{pattern: "POST /v1/releases/{component}/{version}/rm", id: "removeRelease", summary: "Remove the images of a release", params: aRelease, out: node.Collected{},
		text: "The release stays signed and can be imported again. Refused for the active release, a rollout target or a rollback target."},
	{pattern: "POST /v1/variables", id: "readVariables", summary: "The variables of a robot's programs, and their sources", out: node.Variables{}, in: variablesRequest{}, example: `{"node": "r07"}`,
		text: "An operator's node can name any robot; other nodes only themselves. The values of secrets are never included. Read-only, but uses POST because robot.yaml may contain passwords."},
	{pattern: "POST /v1/logs", id: "readLogs", summary: "A page of logs", out: node.Logs{}, in: node.LogsRequest{}, example: `{"lines": 50}`,
		text: "Reads this machine's logs; an operator's node can read any member's. Read-only, but uses POST because logs may contain secrets. Pass the response's cursors to get the next page."},
	{pattern: "POST /v1/preserve", id: "readEvidence", summary: "A piece of a machine's evidence archive", out: node.EvidencePiece{},
		in: node.EvidenceRequest{}, example: `{"id": "5f1c9a7e3b2d4c68", "offset": 0, "bytes": 65536}`,
		text: "Used by `starling preserve`. An operator's node can read any member's archive. The Go package `evidence` decodes the pieces."},
	{pattern: "POST /v1/audit", id: "readAudit", summary: "A page of an audit log", out: audit.Page{}, in: audit.Request{}, example: `{"at_ms": 1780489920000}`,
		text: "An operator's node can read any member's audit log. The content is not verified. The Go package `audit` decodes the pages."},
	{pattern: "POST /v1/alerts/test", id: "testAlerts", summary: "Send a test message through each alert channel", out: AlertTest{}, text: "Each channel is tried once."},
	{pattern: "POST /v1/reach", id: "reach", summary: "Contact the member at an address", out: node.Reached{},
		in: reachRequest{}, example: `{"address": "192.0.2.7"}`, text: "One reachable member is enough to discover all others."},
}

var swarmRoutes = []route{
	{pattern: "POST /v1/decisions", id: "decide", summary: "Start, pause, resume or roll back a rollout", out: Outcome{},
		in: octets("An encoded `rollout.Decision` that carries an operator's signed intent."), text: "Responds when the voters have applied the decision, within a minute."},
	{pattern: "POST /v1/halt", id: "freeze", summary: "Freeze or unfreeze all updates", out: node.Halting{},
		in: octets("A signed `halt.Token` in its envelope."), text: "Needs no quorum. The response lists the members that have received the token."},
	{pattern: "POST /v1/withdrawals", id: "withdraw", summary: "Roll back a release without a quorum", out: node.RollbackDelivery{},
		in: octets("A signed `rollout.Withdrawal` in its envelope."), text: "The voters record the rollback when they have a quorum. The response lists the members that have received the document."},
	{pattern: "POST /v1/nodes/{id}/program/ticket", id: "programTicket", summary: "Request the ticket for a remote restart, stop or start", params: aMember, out: node.ProgramTicket{},
		in: ticketRequest{}, example: `{"component": "app"}`, text: "The ticket is valid for one command, for a few seconds." + ofOperator},
	{pattern: "POST /v1/nodes/{id}/program", id: "controlProgram", summary: "Restart, stop or start a robot's program", params: aMember, out: node.ProgramResult{},
		in:   octets("A signed `control.Command` in its envelope, with a fresh ticket."),
		text: "Responds when the program has exited, or runs and passes its probes. `outcome` shows a refusal or a failure on the robot. The actions `permit` and `release` change the program's update lock instead." + ofOperator},
	{pattern: "POST /v1/trust", id: "publishTrust", summary: "Publish new trust metadata", out: Outcome{}, in: octets("An encoded `trust.Bundle`."),
		text: "If the voters do not receive it within ten seconds, it is stored and published later; see `published`."},
	{pattern: "POST /v1/publish", id: "publish", summary: "Publish documents that an operator signed elsewhere", out: Outcome{}, in: octets("An encoded `node.Publication`."),
		text: "Responds when they are in effect on this node, within a minute."},
	{pattern: "POST /v1/succession", id: "succeed", summary: "Revoke an operator's key", out: Outcome{}, in: octets("An encoded `node.Succession`."),
		text: "Must be signed by the owner, and needs no quorum. Refused if the swarm has made a decision since it was signed."},
	{pattern: "POST /v1/invites", id: "invite", summary: "Create an invite", out: join.Invite{},
		in: node.InviteRequest{}, example: `{"labels": {"model": "mk1"}, "uses": 10}`, text: "The response is secret, because it lets robots join." + ofOperator},
	{pattern: "POST /v1/nodes/{id}/labels", id: "setLabels", summary: "Change a member's labels", params: aMember, out: Outcome{},
		in: labelsRequest{}, example: `{"labels": {"site": "north"}}`, text: "The robot reports its own platform, which cannot be changed." + ofOperator},
	{pattern: "POST /v1/nodes/{id}/revoke", id: "revoke", summary: "Permanently remove a member", params: aMember, out: node.Revocation{},
		text: "Also rotates the gossip key." + ofOperator},
	{pattern: "POST /v1/nodes/{id}/replace", id: "replace", summary: "Give a member's name to a new computer", params: aMember, out: node.Replacement{},
		in: node.ReplaceRequest{}, example: `{"seconds": 86400}`, text: "Revokes the member and returns an invite for the new computer." + ofOperator},
	{pattern: "POST /v1/begin", id: "begin", summary: "Bootstrap the swarm with fewer voters, or re-bootstrap it", out: Outcome{},
		in: beginRequest{}, example: `{"voters": 2}`, text: "A swarm bootstraps automatically once it has four robots that may vote." + ofOperator},
	{pattern: "POST /v1/packs", id: "makePacks", summary: "Build the delta packs from one release to another", out: node.Packs{}, in: packRequest{},
		text: "This node must serve both releases." + ofOperator},
	{pattern: "POST /v1/level", id: "raiseLevel", summary: "Raise the feature level", out: Outcome{},
		in: levelRequest{}, example: `{"level": 4}`, text: "Cannot be undone. Older builds cannot participate afterwards." + ofOperator},
	{pattern: "POST /v1/power", id: "setPower", summary: "Declare whether the robots' power is cut routinely", out: Outcome{},
		in: powerRequest{}, example: `{"intermittent": true}`, text: "Needs no quorum." + ofOperator},
	{pattern: "POST /v1/handover", id: "handOver", summary: "Export the data that another laptop needs to take over", out: octets("An encoded `node.Handover`. With `?format=2`, it includes the state that a key rotation carries over."),
		text: "Used by `starling key backup`. The response is secret." + ofOperator},
	{pattern: "POST /v1/catch-up", id: "catchUp", summary: "Fetch missed changes from other members", out: node.Knowledge{}},
	{pattern: "POST /v1/voters", id: "setVoters", summary: "Choose the voters", out: node.VotersChange{},
		in: node.VotersRequest{}, example: `{"names": ["laptop"], "dry_run": true}`, text: "Needs no quorum." + ofOperator},
	{pattern: "POST /v1/operator-key", id: "setOperatorKey", summary: "Replace the signing key", out: Outcome{},
		in: octets("An Ed25519 private key of 64 bytes."), text: "Used by `starling key rotate`. The key must already be authorized." + ofOperator},
}
