package api

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/.ci/promise"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/join"
)

var update = flag.Bool("update", false, "add what is new to the lists in testdata/since")

func TestRoutes(t *testing.T) {
	routes := New(nil, Options{}).mux.patterns
	promise.Check(t, *update, "routes", slices.DeleteFunc(routes, func(r string) bool { return r == "/" })) // "/" is the not-found handler
}

// Scripts depend on the numbers.
func TestExitCodes(t *testing.T) {
	var lines []string
	for _, c := range Codes() {
		lines = append(lines, fmt.Sprintf("%3d %s", c.Exit, c.Code))
	}
	promise.Check(t, *update, "exit-codes", lines)
}

// Programs depend on the JSON keys of requests and responses.
func TestKeys(t *testing.T) {
	var lines []string
	for name, of := range map[string]any{
		node.StatusSchema: node.Status{}, node.NodesSchema: node.Nodes{}, "starling.node/v1": nodeDoc{}, node.ReleasesSchema: node.Releases{},
		node.RolloutsSchema: node.Rollouts{}, node.RolloutDetailSchema: node.RolloutDetail{}, node.ExplainSchema: node.Explanation{},
		"starling.robot/v1": node.RobotState{}, node.GateSchema: node.GateView{}, node.ConditionsSchema: node.Conditions{}, node.PacksSchema: node.Packs{},
		"starling.member-packages/v1": node.MemberPackages{}, "starling.packages/v1": node.PackagesResponse{},
		node.StoreSchema: node.StoreView{}, node.StoreCheckSchema: node.StoreCheck{}, node.CollectedSchema: node.Collected{}, node.RoomSchema: node.Room{}, node.WorksSchema: node.Works{},
		node.MetricsSchema: node.MetricsView{}, node.FactsSchema: node.Facts{}, node.DepartureSchema: node.Departure{}, "POST /v1/metrics": measured{},
		"starling.revocation/v1": node.Revocation{}, node.ReachSchema: node.Reached{}, "starling.halt/v1": node.Halting{}, "starling.rollback-delivery/v1": node.RollbackDelivery{},
		"starling.imported/v1": Imported{}, "starling.health/v1": Health{}, DoneSchema: Outcome{}, ProblemSchema: Problem{},
		node.LogsSchema: node.Logs{}, "POST /v1/logs": node.LogsRequest{}, node.EvidenceSchema: node.EvidencePiece{}, "POST /v1/preserve": node.EvidenceRequest{},
		node.OwnSchema: node.OwnView{}, node.CourseSchema: node.Course{}, node.LinksSchema: node.Links{},
		node.CheckupSchema: node.Checkup{}, node.DeliverySchema: node.Delivery{},
		node.VariablesSchema: node.Variables{}, "POST /v1/variables": variablesRequest{},
		audit.Schema: audit.Page{}, "POST /v1/audit": audit.Request{},
		AlertsSchema: Alerts{}, AlertTestSchema: AlertTest{}, AlertMessageSchema: AlertMessage{},
		node.KnowledgeSchema: node.Knowledge{}, node.VotersChangeSchema: node.VotersChange{}, "POST /v1/voters": node.VotersRequest{},
		node.ReplacementSchema: node.Replacement{}, "POST /v1/nodes/{id}/replace": node.ReplaceRequest{},
		node.ProgramTicketSchema: node.ProgramTicket{}, node.ProgramResultSchema: node.ProgramResult{}, "POST /v1/nodes/{id}/program/ticket": ticketRequest{},
		"event": node.Event{}, "gap": Gap{}, "invite": join.Invite{},
		"POST /v1/conditions": node.ConditionsRequest{}, "POST /v1/gate": node.GateRequest{}, "POST /v1/invites": node.InviteRequest{}, "POST /v1/packs": packRequest{},
	} {
		lines = append(lines, promise.Keys("json", name, of)...)
	}
	promise.Check(t, *update, "keys", lines)
	promise.CheckSchemas(t, ".", lines)
	promise.CheckSchemas(t, "..", lines)
}
