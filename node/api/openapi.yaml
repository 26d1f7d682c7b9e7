# Made by: go test ./node/api -run TestOpenAPI -update
openapi: 3.1.0
info:
  title: Starling's local API
  version: "1"
  description: |-
    Every node serves this API on a unix socket, `api.sock` in its directory:

        curl --unix-socket /var/lib/starling/api.sock http://localhost/v1/status

    The socket's permissions control access. A request that changes the swarm carries a signature that the swarm verifies, or needs the operator's key.
    The group set as `api_group` in robot.yaml may use every GET route, and the routes marked `x-group: true`.

    Routes and keys are only ever added, so clients must ignore unknown keys and values. An unknown key in a request is rejected.
    A JSON request body is limited to 64 KiB. Strings may come from robots, so display them as plain text.
servers:
  - url: http://localhost
    description: Over the node's socket.
security: []
tags:
  - name: look
    description: Read-only requests.
  - name: machine
    description: This machine, its program and its images.
  - name: swarm
    description: Signed commands, and the functions of an operator's node.
paths:
  /v1/status:
    get:
      operationId: getStatus
      tags: [look]
      summary: The swarm as this node sees it
      description: Includes warnings and suggested next steps. Also available before the node has joined.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Status'
        default:
          $ref: '#/components/responses/Problem'
  /v1/health:
    get:
      operationId: getHealth
      tags: [look]
      summary: Check the node's health
      description: Returns 200 if the node's internal check completes within two seconds, and otherwise 503 with the same document.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Health'
        "503":
          description: The node is unhealthy.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Health'
        default:
          $ref: '#/components/responses/Problem'
  /v1/nodes:
    get:
      operationId: listNodes
      tags: [look]
      summary: All members
      description: Lists the members, whether each is online, and its latest reports. Voters and operators' nodes receive all reports; other nodes have only their own.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Nodes'
        default:
          $ref: '#/components/responses/Problem'
  /v1/nodes/{id}:
    get:
      operationId: getNode
      tags: [look]
      summary: One member
      description: Returns the same fields as the list of members.
      parameters:
        - name: id
          in: path
          required: true
          description: The member's name.
          schema:
            type: string
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/NodeDocument'
        default:
          $ref: '#/components/responses/Problem'
  /v1/nodes/{id}/own:
    get:
      operationId: getOwnView
      tags: [look]
      summary: A member's local details
      description: 'The node requests the details (about 1 KiB) from the member: links, pieces, probes, update lock, disk and latest metrics. Probe failure messages are included only for callers that may read its logs. The problem code is `partly` if the member does not respond, and `refused` if it runs an older Starling.'
      parameters:
        - name: id
          in: path
          required: true
          description: The member's name.
          schema:
            type: string
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/OwnView'
        default:
          $ref: '#/components/responses/Problem'
  /v1/nodes/{id}/links:
    get:
      operationId: getLinks
      tags: [look]
      summary: Round trip, loss and throughput of a member's links
      description: The node requests the measurements from the member and waits up to five seconds. If the member does not respond or runs an older version, the response has only this node's measurement, and the reason in `unavailable`.
      parameters:
        - name: id
          in: path
          required: true
          description: The member's name.
          schema:
            type: string
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Links'
        default:
          $ref: '#/components/responses/Problem'
  /v1/releases:
    get:
      operationId: listReleases
      tags: [look]
      summary: Releases that the owner has signed
      description: Covers all components.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Releases'
        default:
          $ref: '#/components/responses/Problem'
  /v1/releases/{component}/{version}/bundle:
    get:
      operationId: exportRelease
      tags: [look]
      summary: A release as a .star file
      description: If the export fails midway, the body is shorter than Content-Length.
      parameters:
        - name: component
          in: path
          required: true
          description: The component; `app` unless a release names another.
          schema:
            type: string
        - name: version
          in: path
          required: true
          description: The release's version.
          schema:
            type: string
        - name: packs
          in: query
          required: false
          description: Include the delta packs that lead to the release. The default is false.
          schema:
            type: boolean
      responses:
        "200":
          description: A .star file.
          content:
            application/octet-stream:
              schema:
                type: string
                contentMediaType: application/octet-stream
        default:
          $ref: '#/components/responses/Problem'
  /v1/rollouts:
    get:
      operationId: listRollouts
      tags: [look]
      summary: Rollouts
      description: For a finished rollout, only the data in this node's history may be available.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Rollouts'
        default:
          $ref: '#/components/responses/Problem'
  /v1/rollouts/{id}:
    get:
      operationId: getRollout
      tags: [look]
      summary: One rollout and its history
      description: Includes the rollout's events from this node's history.
      parameters:
        - name: id
          in: path
          required: true
          description: The rollout's number.
          schema:
            type: integer
            minimum: 0
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/RolloutDetail'
        default:
          $ref: '#/components/responses/Problem'
  /v1/rollouts/{id}/course:
    get:
      operationId: getCourse
      tags: [look]
      summary: The stages of a rollout
      description: Returns the robots, checks and metric results of each stage, requested from a voter. Voters keep only the newest rollout and unfinished ones; other rollouts return 404.
      parameters:
        - name: id
          in: path
          required: true
          description: The rollout's number.
          schema:
            type: integer
            minimum: 0
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Course'
        default:
          $ref: '#/components/responses/Problem'
  /v1/explain:
    get:
      operationId: explain
      tags: [look]
      summary: Explain the state of a rollout or a robot
      description: Returns human-readable reasons and the next command.
      parameters:
        - name: node
          in: query
          required: false
          description: A member's name. The default is to explain the latest rollout.
          schema:
            type: string
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Explanation'
        default:
          $ref: '#/components/responses/Problem'
  /v1/alerts:
    get:
      operationId: listAlerts
      tags: [look]
      summary: Active alerts
      description: Includes the state of the alert channels. A node that is embedded in another program raises no alerts and refuses the request.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Alerts'
        default:
          $ref: '#/components/responses/Problem'
  /v1/metrics:
    get:
      operationId: getMetrics
      tags: [look]
      summary: Metrics, facts and breached thresholds
      description: The metrics of another member are requested from that member.
      parameters:
        - name: node
          in: query
          required: false
          description: A member's name. The default is this machine.
          schema:
            type: string
        - name: day
          in: query
          required: false
          description: Include the last 24 hours of each metric.
          schema:
            type: boolean
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/MetricsView'
        default:
          $ref: '#/components/responses/Problem'
    post:
      operationId: recordMetrics
      tags: [machine]
      summary: Record metric values
      description: Values are recorded with the current time. Null values are ignored.
      x-group: true
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/MetricsRequest'
            example:
              values:
                path_error_m: 0.12
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Outcome'
        default:
          $ref: '#/components/responses/Problem'
  /v1/facts:
    get:
      operationId: listFacts
      tags: [look]
      summary: System, kernel, drivers and firmware of robots
      description: Covers all robots that respond within four seconds.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Facts'
        default:
          $ref: '#/components/responses/Problem'
  /v1/store:
    get:
      operationId: getStore
      tags: [look]
      summary: Cached images
      description: Lists the images outside the slots, and why each is needed.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/StoreView'
        default:
          $ref: '#/components/responses/Problem'
  /v1/work:
    get:
      operationId: listWork
      tags: [look]
      summary: Operations in progress
      description: Returns the progress of this node's imports, delta pack builds and checks, oldest first.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Works'
        default:
          $ref: '#/components/responses/Problem'
  /v1/room:
    post:
      operationId: askRoom
      tags: [look]
      summary: Check which robots have disk space for a release
      description: Read-only. Robots that do not respond within four seconds are omitted.
      x-group: true
      requestBody:
        description: The release's document, signed or not.
        content:
          application/octet-stream:
            schema:
              type: string
              contentMediaType: application/octet-stream
        required: true
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Room'
        default:
          $ref: '#/components/responses/Problem'
  /v1/gate:
    get:
      operationId: getLock
      tags: [look]
      summary: The update lock
      description: Reports whether this robot may switch a component now, and who permits or blocks it.
      parameters:
        - name: component
          in: query
          required: false
          description: Optional if the robot has only one component.
          schema:
            type: string
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/GateView'
        default:
          $ref: '#/components/responses/Problem'
    post:
      operationId: setLock
      tags: [machine]
      summary: Permit, hold or release the update lock
      description: A lease lasts for the given seconds, at most a day. Each user in the socket's group has a separate namespace of owners.
      x-group: true
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/GateRequest'
            example:
              action: permit
              owner: mission
              seconds: 120
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/GateView'
        default:
          $ref: '#/components/responses/Problem'
  /v1/conditions:
    get:
      operationId: getConditions
      tags: [look]
      summary: Conditions for downloading images
      description: Also reports whether they currently hold.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Conditions'
        default:
          $ref: '#/components/responses/Problem'
    post:
      operationId: setConditions
      tags: [machine]
      summary: Set download conditions
      description: Images are downloaded only while the conditions named in robot.yaml and in the plan hold.
      x-group: true
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ConditionsRequest'
            example:
              words:
                charging: true
              seconds: 60
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Conditions'
        default:
          $ref: '#/components/responses/Problem'
  /v1/events:
    get:
      operationId: streamEvents
      tags: [look]
      summary: Stream events
      description: |-
        Streams past events, oldest first, and then new ones. Each event has its number as `id`, and numbers increase by one. Without a position,
        the stream starts at the oldest event that the node retains. To resume, send the last number received; an EventSource does this automatically.

        An event named `gap` has no id and reports that the node does not have the events before the next one. If its `to` is 0,
        the history was reset and the stream restarts with lower numbers. A keep-alive comment is sent every 15 seconds. A client that blocks a write for
        10 seconds is disconnected, and may resume.
      parameters:
        - name: since
          in: query
          required: false
          description: Send the events after this number.
          schema:
            type: integer
            minimum: 0
        - name: Last-Event-ID
          in: header
          required: false
          description: Like `since`, and takes precedence over it.
          schema:
            type: integer
            minimum: 0
      responses:
        "200":
          description: 'Server-sent events, each with one line of JSON as its data; `x-events` has their schemas by name: `message` is Event, `gap` is Gap, where `message` is an event without a name.'
          content:
            text/event-stream:
              schema:
                type: string
              x-events:
                message:
                  $ref: '#/components/schemas/Event'
                gap:
                  $ref: '#/components/schemas/Gap'
        default:
          $ref: '#/components/responses/Problem'
  /v1/watch:
    get:
      operationId: streamStatus
      tags: [look]
      summary: Stream the full status after each change
      description: Sends one status immediately, then at most four per second and at least one about every ten seconds. Events have no id and there are no gaps, because each status replaces the previous one.
      responses:
        "200":
          description: 'Server-sent events, each with one line of JSON as its data; `x-events` has their schemas by name: `message` is Status, where `message` is an event without a name.'
          content:
            text/event-stream:
              schema:
                type: string
              x-events:
                message:
                  $ref: '#/components/schemas/Status'
        default:
          $ref: '#/components/responses/Problem'
  /v1/trust:
    get:
      operationId: getTrust
      tags: [look]
      summary: The signed trust metadata
      description: Returns the newest version that this node has verified.
      responses:
        "200":
          description: Trust metadata.
          content:
            application/octet-stream:
              schema:
                type: string
                contentMediaType: application/octet-stream
        default:
          $ref: '#/components/responses/Problem'
    post:
      operationId: publishTrust
      tags: [swarm]
      summary: Publish new trust metadata
      description: If the voters do not receive it within ten seconds, it is stored and published later; see `published`.
      requestBody:
        description: An encoded `trust.Bundle`.
        content:
          application/octet-stream:
            schema:
              type: string
              contentMediaType: application/octet-stream
        required: true
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Outcome'
        default:
          $ref: '#/components/responses/Problem'
  /v1/roster:
    get:
      operationId: getRoster
      tags: [look]
      summary: The signed list of members
      description: Returns the newest version that this node has verified.
      responses:
        "200":
          description: A roster in its envelope.
          content:
            application/octet-stream:
              schema:
                type: string
                contentMediaType: application/octet-stream
        default:
          $ref: '#/components/responses/Problem'
  /v1/documents/{kind}/{digest}:
    get:
      operationId: getDocument
      tags: [look]
      summary: A document by its digest
      description: The node fetches the document from another member if necessary. It checks the digest, but no signatures.
      parameters:
        - name: kind
          in: path
          required: true
          description: The kind of document.
          schema:
            type: string
            enum: [plan, report, roster, trust, release, manifest, delta, provenance]
        - name: digest
          in: path
          required: true
          description: Its SHA-256, as it appears in other responses.
          schema:
            type: string
      responses:
        "200":
          description: The document.
          content:
            application/octet-stream:
              schema:
                type: string
                contentMediaType: application/octet-stream
        default:
          $ref: '#/components/responses/Problem'
  /v1/program:
    post:
      operationId: setProgram
      tags: [machine]
      summary: Stop or start the program
      description: A stopped program stays stopped until it is started or the machine reboots.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ProgramRequest'
            example:
              action: stop
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ComponentView'
        default:
          $ref: '#/components/responses/Problem'
  /v1/rollback:
    post:
      operationId: rollBack
      tags: [machine]
      summary: Roll back to the last committed slot
      description: Affects only this robot, and needs no key and no network.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/RollbackRequest'
            example:
              reason: it veers to the left
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ComponentView'
        default:
          $ref: '#/components/responses/Problem'
  /v1/import:
    post:
      operationId: importRelease
      tags: [machine]
      summary: Import the images of a .star file
      description: The node reads the file itself and then serves its images. `GET /v1/work` reports the progress.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ImportRequest'
            example:
              path: /media/stick/app-1.4.2.star
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Imported'
        default:
          $ref: '#/components/responses/Problem'
  /v1/store/verify:
    post:
      operationId: verifyStore
      tags: [machine]
      summary: Verify all images
      description: Damaged data is not served afterwards.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/StoreCheck'
        default:
          $ref: '#/components/responses/Problem'
  /v1/store/gc:
    post:
      operationId: collectStore
      tags: [machine]
      summary: Remove unneeded images
      description: With `dry_run`, only lists them.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/CollectRequest'
            example:
              dry_run: true
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Collected'
        default:
          $ref: '#/components/responses/Problem'
  /v1/releases/{component}/{version}/rm:
    post:
      operationId: removeRelease
      tags: [machine]
      summary: Remove the images of a release
      description: The release stays signed and can be imported again. Refused for the active release, a rollout target or a rollback target.
      parameters:
        - name: component
          in: path
          required: true
          description: The component; `app` unless a release names another.
          schema:
            type: string
        - name: version
          in: path
          required: true
          description: The release's version.
          schema:
            type: string
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Collected'
        default:
          $ref: '#/components/responses/Problem'
  /v1/logs:
    post:
      operationId: readLogs
      tags: [machine]
      summary: A page of logs
      description: Reads this machine's logs; an operator's node can read any member's. Read-only, but uses POST because logs may contain secrets. Pass the response's cursors to get the next page.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/LogsRequest'
            example:
              lines: 50
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Logs'
        default:
          $ref: '#/components/responses/Problem'
  /v1/preserve:
    post:
      operationId: readEvidence
      tags: [machine]
      summary: A piece of a machine's evidence archive
      description: Used by `starling preserve`. An operator's node can read any member's archive. The Go package `evidence` decodes the pieces.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/EvidenceRequest'
            example:
              id: 5f1c9a7e3b2d4c68
              offset: 0
              bytes: 65536
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/EvidencePiece'
        default:
          $ref: '#/components/responses/Problem'
  /v1/audit:
    post:
      operationId: readAudit
      tags: [machine]
      summary: A page of an audit log
      description: An operator's node can read any member's audit log. The content is not verified. The Go package `audit` decodes the pages.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/AuditRequest'
            example:
              at_ms: 1780489920000
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AuditPage'
        default:
          $ref: '#/components/responses/Problem'
  /v1/alerts/test:
    post:
      operationId: testAlerts
      tags: [machine]
      summary: Send a test message through each alert channel
      description: Each channel is tried once.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AlertTest'
        default:
          $ref: '#/components/responses/Problem'
  /v1/reach:
    post:
      operationId: reach
      tags: [machine]
      summary: Contact the member at an address
      description: One reachable member is enough to discover all others.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ReachRequest'
            example:
              address: 192.0.2.7
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Reached'
        default:
          $ref: '#/components/responses/Problem'
  /v1/decisions:
    post:
      operationId: decide
      tags: [swarm]
      summary: Start, pause, resume or roll back a rollout
      description: Responds when the voters have applied the decision, within a minute.
      x-group: true
      requestBody:
        description: An encoded `rollout.Decision` that carries an operator's signed intent.
        content:
          application/octet-stream:
            schema:
              type: string
              contentMediaType: application/octet-stream
        required: true
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Outcome'
        default:
          $ref: '#/components/responses/Problem'
  /v1/halt:
    post:
      operationId: freeze
      tags: [swarm]
      summary: Freeze or unfreeze all updates
      description: Needs no quorum. The response lists the members that have received the token.
      x-group: true
      requestBody:
        description: A signed `halt.Token` in its envelope.
        content:
          application/octet-stream:
            schema:
              type: string
              contentMediaType: application/octet-stream
        required: true
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Halting'
        default:
          $ref: '#/components/responses/Problem'
  /v1/publish:
    post:
      operationId: publish
      tags: [swarm]
      summary: Publish documents that an operator signed elsewhere
      description: Responds when they are in effect on this node, within a minute.
      requestBody:
        description: An encoded `node.Publication`.
        content:
          application/octet-stream:
            schema:
              type: string
              contentMediaType: application/octet-stream
        required: true
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Outcome'
        default:
          $ref: '#/components/responses/Problem'
  /v1/succession:
    post:
      operationId: succeed
      tags: [swarm]
      summary: Revoke an operator's key
      description: Must be signed by the owner, and needs no quorum. Refused if the swarm has made a decision since it was signed.
      requestBody:
        description: An encoded `node.Succession`.
        content:
          application/octet-stream:
            schema:
              type: string
              contentMediaType: application/octet-stream
        required: true
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Outcome'
        default:
          $ref: '#/components/responses/Problem'
  /v1/invites:
    post:
      operationId: invite
      tags: [swarm]
      summary: Create an invite
      description: The response is secret, because it lets robots join. Only on an operator's node.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/InviteRequest'
            example:
              labels:
                model: mk1
              uses: 10
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Invite'
        default:
          $ref: '#/components/responses/Problem'
  /v1/nodes/{id}/labels:
    post:
      operationId: setLabels
      tags: [swarm]
      summary: Change a member's labels
      description: The robot reports its own platform, which cannot be changed. Only on an operator's node.
      parameters:
        - name: id
          in: path
          required: true
          description: The member's name.
          schema:
            type: string
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/LabelsRequest'
            example:
              labels:
                site: north
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Outcome'
        default:
          $ref: '#/components/responses/Problem'
  /v1/nodes/{id}/revoke:
    post:
      operationId: revoke
      tags: [swarm]
      summary: Permanently remove a member
      description: Also rotates the gossip key. Only on an operator's node.
      parameters:
        - name: id
          in: path
          required: true
          description: The member's name.
          schema:
            type: string
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Revocation'
        default:
          $ref: '#/components/responses/Problem'
  /v1/nodes/{id}/replace:
    post:
      operationId: replace
      tags: [swarm]
      summary: Give a member's name to a new computer
      description: Revokes the member and returns an invite for the new computer. Only on an operator's node.
      parameters:
        - name: id
          in: path
          required: true
          description: The member's name.
          schema:
            type: string
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ReplaceRequest'
            example:
              seconds: 86400
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Replacement'
        default:
          $ref: '#/components/responses/Problem'
  /v1/begin:
    post:
      operationId: begin
      tags: [swarm]
      summary: Bootstrap the swarm with fewer voters, or re-bootstrap it
      description: A swarm bootstraps automatically once it has four robots that may vote. Only on an operator's node.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/BeginRequest'
            example:
              voters: 2
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Outcome'
        default:
          $ref: '#/components/responses/Problem'
  /v1/packs:
    post:
      operationId: makePacks
      tags: [swarm]
      summary: Build the delta packs from one release to another
      description: This node must serve both releases. Only on an operator's node.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/PackRequest'
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Packs'
        default:
          $ref: '#/components/responses/Problem'
  /v1/level:
    post:
      operationId: raiseLevel
      tags: [swarm]
      summary: Raise the feature level
      description: Cannot be undone. Older builds cannot participate afterwards. Only on an operator's node.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/LevelRequest'
            example:
              level: 4
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Outcome'
        default:
          $ref: '#/components/responses/Problem'
  /v1/handover:
    post:
      operationId: handOver
      tags: [swarm]
      summary: Export the data that another laptop needs to take over
      description: Used by `starling key backup`. The response is secret. Only on an operator's node.
      responses:
        "200":
          description: An encoded `node.Handover`.
          content:
            application/octet-stream:
              schema:
                type: string
                contentMediaType: application/octet-stream
        default:
          $ref: '#/components/responses/Problem'
  /v1/operator-key:
    post:
      operationId: setOperatorKey
      tags: [swarm]
      summary: Replace the signing key
      description: Used by `starling key rotate`. The key must already be authorized. Only on an operator's node.
      requestBody:
        description: An Ed25519 private key of 64 bytes.
        content:
          application/octet-stream:
            schema:
              type: string
              contentMediaType: application/octet-stream
        required: true
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Outcome'
        default:
          $ref: '#/components/responses/Problem'
components:
  responses:
    Problem:
      description: |-
        The body of every error response. More codes may be added, so treat an unknown code as a failure.

        | code | status | meaning |
        |---|---|---|
        | `failed` | 500 | failed for a reason that has no code of its own |
        | `usage` | 400 | usage or configuration error, or no such thing |
        | `halted` | 409 | the rollout was given up, or taken back |
        | `waiting` | 409 | waiting for a person (paused, or ready to go on) |
        | `timed_out` | 504 | the wait timed out; the rollout goes on |
        | `no_quorum` | 503 | too few deciding robots are within reach |
        | `unreachable` | 503 | the agent is not reachable, or has not joined yet |
        | `bad_signature` | 422 | a signature or hash is wrong |
        | `refused` | 409 | refused: not permitted, revoked, blocked, or somebody else was first |
        | `threshold` | 409 | a simulation or rehearsal crossed a threshold |
        | `partly` | 409 | partly done: some robots were not reachable |
        | `locked` | 423 | another instance holds the directory or the socket |
        | `missing` | 409 | decided and finished, but for robots that are off, held or failed |
        | `interrupted` | 499 | interrupted; what the swarm does is not affected |

        The status of `usage` is 404 for a route, member, rollout, release or document that does not exist, and 413 for a body that is too large. The status of `refused` is 403 for a request that the group may not send and for a cross-origin write, and 421 for a Host other than localhost or a loopback address.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
  schemas:
    Alert:
      type: object
      description: An Alert is one active problem.
      required: [rule, text, next, since]
      properties:
        rule:
          type: string
        member:
          type: string
          description: the affected member; empty means the whole swarm
        name:
          type: string
          description: distinguishes alerts of one rule, such as a threshold or a rollout
        text:
          type: string
        next:
          type: string
        since:
          type: string
          format: date-time
          description: when this node first observed the condition
        unknown:
          type: boolean
          description: '`unknown` is true if the condition cannot be evaluated at present. `text` is then the last known state.'
    AlertTest:
      type: object
      description: An AlertTest is the result of a test message for each alert channel. Either Sent is 1, or Error holds the cause of the failure.
      required: [schema, ways]
      properties:
        schema:
          type: string
          const: starling.alert-test/v1
        ways:
          type: array
          items:
            $ref: '#/components/schemas/AlertWay'
    AlertWay:
      type: object
      description: An AlertWay is the state of one alert channel. The counters start at zero when the node starts.
      required: [way, sent, lost, waiting]
      properties:
        way:
          type: string
          description: '"log", "command" or "webhook"'
        to:
          type: string
          description: the program or host only, because the rest may be secret
        sent:
          type: integer
          format: int64
        lost:
          type: integer
          format: int64
          description: number of messages that were dropped
        waiting:
          type: integer
        error:
          type: string
          description: error of the last attempt
    Alerts:
      type: object
      description: Alerts lists the active alerts of one node and the state of its alert channels ("ways").
      required: [schema, watches, rules, "on", left_out, ways, unasked, older]
      properties:
        schema:
          type: string
          const: starling.alerts/v1
        watches:
          type: string
          description: '`watches` is the scope of the rules: "swarm", "self" on a robot, or "nothing".'
        rules:
          type: array
          items:
            type: string
          description: the enabled rules
        "on":
          type: array
          items:
            $ref: '#/components/schemas/Alert'
          description: the active alerts, sorted by rule and member
        left_out:
          type: integer
          description: number of conditions dropped because the alert table is full
        ways:
          type: array
          items:
            $ref: '#/components/schemas/AlertWay'
        unasked:
          type: array
          items:
            type: string
          description: '`unasked` lists online robots whose battery, disk and thresholds are unknown to this node. `older` lists those among them that run an older Starling.'
        older:
          type: array
          items:
            type: string
          description: '`unasked` lists online robots whose battery, disk and thresholds are unknown to this node. `older` lists those among them that run an older Starling.'
    AuditHead:
      type: object
      description: A AuditHead describes a segment at the time of a request.
      required: [segment, bytes, sum, time_ms]
      properties:
        segment:
          type: integer
          format: int64
          description: 0 if this machine has no audit log
        bytes:
          type: integer
          format: int64
        sum:
          type: string
          description: digest of those bytes
        time_ms:
          type: integer
          format: int64
          description: time of the response, by the recorder's clock
    AuditPage:
      type: object
      description: A AuditPage is a part of a segment. Only the first page has `head` and `signature`.
      required: [schema, head, signature, data]
      properties:
        schema:
          type: string
          const: starling.audit-page/v1
        head:
          $ref: '#/components/schemas/AuditHead'
        signature:
          type: [string, "null"]
          contentEncoding: base64
          description: on the `head`'s Digest, in domain Recorded
        data:
          type: [string, "null"]
          contentEncoding: base64
    AuditRequest:
      type: object
      description: A AuditRequest requests one page. The first request selects the segment that covers a time, and later requests fetch its remaining pages.
      additionalProperties: false
      properties:
        node:
          type: string
          description: empty means the node that receives the request
        at_ms:
          type: integer
          format: int64
          description: '`at_ms` is in Unix milliseconds. A node without records that old returns its oldest segment.'
        segment:
          type: integer
          format: int64
          description: '`segment` is the number in the first page''s Head. `offset` is the number of bytes already received.'
        offset:
          type: integer
          format: int64
          description: '`segment` is the number in the first page''s Head. `offset` is the number of bytes already received.'
        seal:
          type: string
          description: '`seal`, if set, requests only the local node''s Collected signature on this digest.'
    BeginRequest:
      type: object
      description: A BeginRequest bootstraps or re-bootstraps the swarm.
      additionalProperties: false
      properties:
        voters:
          type: integer
          description: number of voters
        after:
          type: integer
          format: int64
          description: the generation to end; 0 starts the first generation
        renew:
          type: boolean
          description: start the next generation with the current voters
    CheckedImage:
      type: object
      description: A CheckedImage is one image that was read.
      required: [image, place, releases, chunks, damaged, missing, text]
      properties:
        image:
          type: string
        place:
          type: string
          description: '"images", or a slot: "app/a"'
        releases:
          type: array
          items:
            type: string
        chunks:
          type: integer
        damaged:
          type: integer
          description: chunks that are not what the manifest says
        missing:
          type: integer
          description: chunks that were known not to be here
        text:
          type: string
    CollectRequest:
      type: object
      description: A CollectRequest requests the removal of unneeded images.
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
    Collected:
      type: object
      description: A Collected is what was removed, or with `dry_run` would be.
      required: [schema, dry_run, removed, bytes, text]
      properties:
        schema:
          type: string
          const: starling.collected/v1
        dry_run:
          type: boolean
        removed:
          type: array
          items:
            $ref: '#/components/schemas/StoredImage'
        bytes:
          type: integer
          format: int64
        text:
          type: string
    ComponentView:
      type: object
      description: ComponentView is one component of this robot.
      required: [name, phase, slot, progress_permille, result, healthy_seconds, crashes, probe_failures, attempts_left, gate]
      properties:
        name:
          type: string
        phase:
          type: string
        release:
          $ref: '#/components/schemas/ReleaseName'
          description: on its way or on trial, else the committed one
        running:
          $ref: '#/components/schemas/ReleaseName'
        committed:
          $ref: '#/components/schemas/ReleaseName'
        slot:
          type: string
        progress_permille:
          type: integer
        result:
          type: string
        reason:
          type: string
        stopped:
          type: string
          description: '`stopped` is why the payload does not run though it may: somebody has stopped it by hand, or this robot cannot start it.'
        healthy_seconds:
          type: integer
          format: int64
        crashes:
          type: integer
        probe_failures:
          type: integer
        attempts_left:
          type: integer
        rollout:
          type: integer
          format: int64
        last_exit:
          type: string
          description: '`last_exit` is how the payload last ended by itself since the node was started, with the last line it wrote; `log` is where all that it prints goes: a file, or the command that shows it.'
        log:
          type: string
          description: '`last_exit` is how the payload last ended by itself since the node was started, with the last line it wrote; `log` is where all that it prints goes: a file, or the command that shows it.'
        gate:
          $ref: '#/components/schemas/GateView'
    ConditionView:
      type: object
      description: A ConditionView is how one condition stands. `left_seconds` is how long the application's word counts, 0 if there is none.
      required: [name, needed, holds, said, left_seconds]
      properties:
        name:
          type: string
        needed:
          type: boolean
        holds:
          type: boolean
        said:
          type: boolean
        left_seconds:
          type: number
    Conditions:
      type: object
      description: Conditions is what this robot's fetching depends on.
      required: [schema, hold, text, conditions]
      properties:
        schema:
          type: string
          const: starling.conditions/v1
        hold:
          type: boolean
          description: '`hold` says that images may be fetched now; else `text` says what is missing.'
        text:
          type: string
          description: '`hold` says that images may be fetched now; else `text` says what is missing.'
        conditions:
          type: array
          items:
            $ref: '#/components/schemas/ConditionView'
    ConditionsRequest:
      type: object
      description: A ConditionsRequest is the application's word on this robot's state.
      additionalProperties: false
      properties:
        words:
          type: object
          additionalProperties:
            type: boolean
        seconds:
          type: number
          description: how long it counts, at most a day
    CongestionControl:
      type: object
      description: CongestionControl describes the TCP congestion control of this machine's newest connection.
      required: [configured]
      properties:
        configured:
          type: string
          description: '`configured` is "auto", "system" or the name of an algorithm.'
        in_use:
          type: string
          description: '`in_use` is the name of the algorithm. It is absent before the first connection.'
        reason:
          type: string
          description: '`reason` tells why the configured algorithm, which is BBR for "auto", is not in use: "denied" by the kernel, "missing" from the kernel or not loaded, "unsupported" on systems other than Linux, or "failed" for another cause. It is absent if the algorithm is in use.'
    Course:
      type: object
      description: A Course is the way of a rollout from its first stage to its last, as a deciding robot has it.
      required: [schema, time, told_by, rollout, stages, in_use, metrics]
      properties:
        schema:
          type: string
          const: starling.course/v1
        time:
          type: string
          format: date-time
        told_by:
          type: string
        rollout:
          type: integer
          format: int64
        stages:
          type: array
          items:
            $ref: '#/components/schemas/CourseStage'
          description: '`stages` are in their order, without those that it leaves out.'
        in_use:
          type: boolean
          description: '`in_use` says that robots count as watched only while they work.'
        metrics:
          type: array
          items:
            $ref: '#/components/schemas/CourseMetric'
          description: '`metrics` are those that the plan watches.'
    CourseMetric:
      type: object
      description: A CourseMetric is a metric that a plan watches.
      required: [name, limit_permille, holds]
      properties:
        name:
          type: string
        limit_permille:
          type: integer
          description: by how much it may rise or, if negative, fall
        finding:
          type: string
          description: '`finding` is what the newest comparison has found, as a sentence; empty before the first. `holds` says that this holds the rollout.'
        holds:
          type: boolean
          description: '`finding` is what the newest comparison has found, as a sentence; empty before the first. `holds` says that this holds the rollout.'
    CourseStage:
      type: object
      description: A CourseStage is who switches in one stage, and what its gate asks for.
      required: [stage, robots, may_fail, soak_seconds, exposure_seconds]
      properties:
        stage:
          type: string
          description: as in RolloutView
        wave:
          type: integer
        robots:
          type: array
          items:
            type: string
          description: '`robots` switch in it; in the stage soak they are all that are watched.'
        may_fail:
          type: integer
        soak_seconds:
          type: integer
          format: int64
          description: Each must be well for `soak_seconds`, and all together for `exposure_seconds`.
        exposure_seconds:
          type: integer
          format: int64
          description: Each must be well for `soak_seconds`, and all together for `exposure_seconds`.
    Event:
      type: object
      description: An Event is something that happened on this node, for people and for the audit. Numbers rise by one, so that whoever watches sees a gap.
      required: [number, time, kind, text]
      properties:
        number:
          type: integer
          format: int64
        time:
          type: string
          format: date-time
        kind:
          type: string
          description: '"phase", "order", "leader", "joined", …'
        member:
          type: string
        text:
          type: string
        component:
          type: string
          description: '`component`, `release` and `phase` are set for kind phase; `rollout`, `status` and `stage` for kind order when it is about a rollout.'
        release:
          type: string
          description: '`component`, `release` and `phase` are set for kind phase; `rollout`, `status` and `stage` for kind order when it is about a rollout.'
        digest:
          type: string
        phase:
          type: string
          description: '`component`, `release` and `phase` are set for kind phase; `rollout`, `status` and `stage` for kind order when it is about a rollout.'
        rollout:
          type: integer
          format: int64
          description: '`component`, `release` and `phase` are set for kind phase; `rollout`, `status` and `stage` for kind order when it is about a rollout.'
        status:
          type: string
          description: '`component`, `release` and `phase` are set for kind phase; `rollout`, `status` and `stage` for kind order when it is about a rollout.'
        stage:
          type: string
          description: '`component`, `release` and `phase` are set for kind phase; `rollout`, `status` and `stage` for kind order when it is about a rollout.'
        reason:
          type: string
          description: why the rollout has this status
    EvidencePiece:
      type: object
      description: A EvidencePiece is a part of the stream that package evidence decodes.
      required: [schema, data, total]
      properties:
        schema:
          type: string
          const: starling.evidence/v1
        data:
          type: [string, "null"]
          contentEncoding: base64
        total:
          type: integer
          format: int64
          description: '`total` is the length of the stream. It is 0 while collection is in progress, and the client should then retry.'
        gone:
          type: boolean
          description: '`gone` is true if the machine has discarded the archive, for example in a restart. The client must start again.'
    EvidenceRequest:
      type: object
      description: A EvidenceRequest requests a piece of a machine's evidence archive. The first request, with `offset` 0, starts the collection.
      additionalProperties: false
      properties:
        node:
          type: string
          description: '`node` is the member to query; empty means this machine.'
        of:
          type: string
          description: '`of` requests this machine''s information about the named member, instead of its own logs and metrics.'
        seal:
          type: string
          description: '`seal` requests only a signature: this machine signs the file list with this digest as evidence.Collected.'
        id:
          type: string
          description: '`id` is a random string that is the same for all pieces of one archive.'
        offset:
          type: integer
          format: int64
          description: '`offset` and `bytes` select the piece. A request for the offset at the end frees the archive on the machine.'
        bytes:
          type: integer
          format: int64
          description: '`offset` and `bytes` select the piece. A request for the offset at the end frees the archive on the machine.'
    Explanation:
      type: object
      description: An Explanation says in one sentence why things stand as they do, and what to do.
      required: [schema, time, seen_by, code, text, details, next]
      properties:
        schema:
          type: string
          const: starling.explain/v1
        time:
          type: string
          format: date-time
        seen_by:
          type: string
        node:
          type: string
          description: 'empty: the rollout'
        rollout:
          type: integer
          format: int64
        code:
          type: string
          description: '`code` is a word for tools: "running", "held", "halted", "no_quorum", and of a node "gate_closed", "fetching", "out_of_reach", "no_variant", …'
        text:
          type: string
        details:
          type: array
          items:
            type: string
        next:
          type: string
    Facts:
      type: object
      description: 'Facts are what robots say of their systems: see MetricsView.'
      required: [schema, robots]
      properties:
        schema:
          type: string
          const: starling.facts/v1
        robots:
          type: object
          additionalProperties:
            type: object
            additionalProperties:
              type: string
    Gap:
      type: object
      description: A Gap reports events that the client has missed, because it fell too far behind or the history was lost.
      required: [from, to]
      properties:
        from:
          type: integer
          format: int64
          description: the first missing event number
        to:
          type: integer
          format: int64
          description: the last missing event number; 0 if unknown
    GateRequest:
      type: object
      description: A GateRequest is an application's word on its gate.
      additionalProperties: false
      properties:
        component:
          type: string
        action:
          type: string
          description: '"permit", "hold" or "release"'
        owner:
          type: string
        seconds:
          type: number
          description: how long a permit or hold counts
        reason:
          type: string
    GateView:
      type: object
      description: GateView is how a component's interlock stands.
      required: [mode, open, leases]
      properties:
        schema:
          type: string
          const: starling.gate/v1
        component:
          type: string
        mode:
          type: string
          description: '"", "permit" or "hold"'
        open:
          type: boolean
        reason:
          type: string
        leases:
          type: array
          items:
            $ref: '#/components/schemas/LeaseView'
    Halting:
      type: object
      description: A Halting is what giving out a halt token did.
      required: [schema, halted, counter, told, unheard]
      properties:
        schema:
          type: string
          const: starling.halt/v1
        halted:
          type: boolean
        counter:
          type: integer
          format: int64
        told:
          type: array
          items:
            type: string
          description: members that have it now
        unheard:
          type: array
          items:
            type: string
          description: members that did not answer; others pass it on
        apart:
          type: array
          items:
            type: string
          description: '`apart` are those of `told` whose freeze service has answered; only daemon.Halt asks these.'
    Health:
      type: object
      description: Health reports whether the node's goroutines are responsive.
      required: [schema, ok, joined, text]
      properties:
        schema:
          type: string
          const: starling.health/v1
        ok:
          type: boolean
        joined:
          type: boolean
        text:
          type: string
    ImportRequest:
      type: object
      description: An ImportRequest names a .star file.
      additionalProperties: false
      properties:
        path:
          type: string
          description: path on the node's file system
    Imported:
      type: object
      description: An Imported is the response to an import request.
      required: [schema, release, packs, text]
      properties:
        schema:
          type: string
          const: starling.imported/v1
        release:
          $ref: '#/components/schemas/ReleaseName'
        packs:
          type: integer
          description: number of the file's delta packs that the node serves
        text:
          type: string
    Invite:
      type: object
      description: An Invite allows robots to join. Anyone who has the file can use it, so it must be kept secret.
      required: [format, id, swarm, trust_root, operator, addresses, token, labels, role, no_vote, expires, uses]
      properties:
        format:
          type: integer
        id:
          type: string
          description: identifies the invite in the operator's book
        swarm:
          type: string
        trust_root:
          type: string
          description: digest of the swarm's first TUF root
        operator:
          type: string
          description: key of the operator's node
        addresses:
          type: array
          items:
            type: string
          description: host:port of its bulk listener
        token:
          type: string
          contentEncoding: base64
        labels:
          type: [object, "null"]
          additionalProperties:
            type: string
        role:
          type: integer
        no_vote:
          type: boolean
        expires:
          type: string
          format: date-time
        uses:
          type: integer
          description: how many robots may use it
        profile:
          type: string
          description: '`profile` is the timer profile of the operator''s node: "lan", "mesh", "narrow" or "local". All members of a swarm must use the same profile. Empty means unknown.'
    InviteRequest:
      type: object
      description: InviteRequest says what an invite shall be.
      additionalProperties: false
      properties:
        labels:
          type: object
          additionalProperties:
            type: string
          description: '`labels` are what the robots will have.'
        uses:
          type: integer
          description: '`uses` is how many robots may use it; 0 is one.'
        seconds:
          type: integer
          format: int64
          description: '`seconds` is how long it counts; 0 is DefaultInviteLife.'
        role:
          type: string
          description: '`role` is "robot" (or empty) or "base".'
        no_vote:
          type: boolean
        addresses:
          type: array
          items:
            type: string
          description: '`addresses` are host:port of this node''s bulk listener, as robots reach it; empty is what the node knows of itself.'
    LabelsRequest:
      type: object
      description: A LabelsRequest changes labels of a member.
      additionalProperties: false
      properties:
        labels:
          type: object
          additionalProperties:
            type: string
          description: an empty value removes the label
    LeaseView:
      type: object
      description: LeaseView is one application's word on a gate.
      required: [owner, left_seconds]
      properties:
        owner:
          type: string
        reason:
          type: string
        left_seconds:
          type: number
    LevelRequest:
      type: object
      description: A LevelRequest requests the next feature level.
      additionalProperties: false
      properties:
        level:
          type: integer
    LevelView:
      type: object
      description: LevelView says why the swarm's feature level is below what this build reads.
      required: [next, waits_for, more, text]
      properties:
        next:
          type: integer
          description: the level that comes next
        waits_for:
          type: array
          items:
            $ref: '#/components/schemas/LevelWait'
          description: '`waits_for` are the first of the members that keep it from coming, as seen from here, and `more` is how many there are beside them.'
        more:
          type: integer
          description: '`waits_for` are the first of the members that keep it from coming, as seen from here, and `more` is how many there are beside them.'
        text:
          type: string
        brings:
          type: string
          description: '`brings` is what the next level is for, empty if this build has no word for it.'
        asks:
          type: boolean
          description: '`asks` is that the level comes on the operator''s word only, and `left_behind` whom it does not wait for then: all members that were not heard of for a month.'
        left_behind:
          type: array
          items:
            type: string
          description: '`asks` is that the level comes on the operator''s word only, and `left_behind` whom it does not wait for then: all members that were not heard of for a month.'
    LevelWait:
      type: object
      description: LevelWait is one member of whom it is not known yet that it reads the next level.
      required: [id, reads]
      properties:
        id:
          type: string
        reads:
          type: integer
          description: '`reads` is the newest level that it says it reads, 0 if it is not heard. Of a voter it may be the next one: then its signed word is to come.'
    Link:
      type: object
      description: A Link is one member's measurement of its link to a peer. Unknown values are absent.
      required: [measured_by, peer]
      properties:
        measured_by:
          type: string
        peer:
          type: string
        round_trip_us:
          type: integer
          format: int64
          description: '`round_trip_us` is the smoothed round-trip time in microseconds.'
        loss:
          type: number
          description: '`loss` is the share of TCP packets to the peer that were retransmissions, from 0 to 1.'
        up:
          type: integer
          format: int64
          description: '`up` is the throughput of recent image transfers to the peer, in bytes per second.'
        down:
          type: integer
          format: int64
          description: '`down` is the throughput of recent image transfers from the peer, in bytes per second.'
    LinkRate:
      type: object
      description: 'A LinkRate is what was measured of a member''s link: what it took, and what it sent. 0 is not measured.'
      required: [member, up, down]
      properties:
        member:
          type: string
        up:
          type: integer
          format: int64
        down:
          type: integer
          format: int64
    Links:
      type: object
      description: Links holds the measurements of one member's network links.
      required: [schema, node, links, omitted]
      properties:
        schema:
          type: string
          const: starling.links/v1
        node:
          type: string
        links:
          type: array
          items:
            $ref: '#/components/schemas/Link'
          description: '`links` starts with this machine''s measurement of its link to `node`, unless `node` is this machine. `node`''s own measurements follow, sorted by peer.'
        omitted:
          type: integer
          description: '`omitted` is the number of peers that `node` has left out. It reports the 64 with the most traffic.'
        unavailable:
          type: string
          description: '`unavailable` explains why `node`''s own measurements are missing. It is absent if they are not.'
    LogLine:
      type: object
      description: A LogLine is one line of output. If `gap` is set, it is instead a note from Starling about missing lines.
      required: [text]
      properties:
        text:
          type: string
        unix_ms:
          type: integer
          format: int64
          description: by the machine's clock; 0 if the source has no timestamps
        gap:
          type: boolean
    LogPage:
      type: object
      description: A LogPage is one page of a program's output.
      required: [name, lines]
      properties:
        name:
          type: string
          description: the component's name, or Daemon
        where:
          type: string
          description: the log's path, or the command that shows it on that machine
        lines:
          type: array
          items:
            $ref: '#/components/schemas/LogLine'
        cursor:
          type: string
          description: '`cursor` is the start of the next page. `more` is true if that page already has lines.'
        more:
          type: boolean
          description: '`cursor` is the start of the next page. `more` is true if that page already has lines.'
        unread:
          type: string
          description: '`unread` explains why there are no lines. `failed` is true if the cause is an error.'
        failed:
          type: boolean
          description: '`unread` explains why there are no lines. `failed` is true if the cause is an error.'
    Logs:
      type: object
      description: An Logs holds one page of each requested log.
      required: [schema, node, logs, pause_ms]
      properties:
        schema:
          type: string
          const: starling.logs/v1
        node:
          type: string
        logs:
          type: array
          items:
            $ref: '#/components/schemas/LogPage'
        pause_ms:
          type: integer
          format: int64
          description: '`pause_ms` is how long a follower should wait before its next request. It depends on the swarm''s network profile.'
    LogsRequest:
      type: object
      description: A LogsRequest requests log lines from a machine.
      additionalProperties: false
      properties:
        node:
          type: string
          description: '`node` is the member to query; empty means this machine.'
        component:
          type: string
          description: '`component` selects one program, `program` selects all programs, and `daemon` selects the daemon. If none is set, all logs are selected.'
        program:
          type: boolean
          description: '`component` selects one program, `program` selects all programs, and `daemon` selects the daemon. If none is set, all logs are selected.'
        daemon:
          type: boolean
          description: '`component` selects one program, `program` selects all programs, and `daemon` selects the daemon. If none is set, all logs are selected.'
        lines:
          type: integer
          description: '`lines` is how many trailing lines to return from a log that has no cursor.'
        cursors:
          type: object
          additionalProperties:
            type: string
          description: '`cursors` holds the cursors of the previous response, by log name.'
        page_bytes:
          type: integer
          description: '`page_bytes` is the approximate limit for the text in the response; zero means the maximum. Use a smaller value on slow links.'
    MemberCounts:
      type: object
      description: MemberCounts counts the unrevoked members of the roster by what gossip says of them here. `unheard` were never heard in this run.
      required: [total, robots, alive, suspect, dead, left, unheard]
      properties:
        total:
          type: integer
        robots:
          type: integer
        alive:
          type: integer
        suspect:
          type: integer
        dead:
          type: integer
        left:
          type: integer
        unheard:
          type: integer
    MetricDay:
      type: object
      description: MetricDay is the last 24 hours of a metric, to seven digits.
      required: [count, min, median, max, hours]
      properties:
        count:
          type: integer
          format: int64
          description: of values
        min:
          type: number
        median:
          type: number
        max:
          type: number
        hours:
          type: array
          items:
            type: [number, "null"]
          description: '`hours` has the median of each, oldest first; none where there was no value.'
    MetricTrouble:
      type: object
      description: MetricTrouble is a threshold that is breached, or a source that fails. `name` stays the same while it lasts.
      required: [name, words, since]
      properties:
        name:
          type: string
        words:
          type: string
        since:
          type: string
          format: date-time
    MetricView:
      type: object
      description: 'MetricView is one metric: its newest value, however old that is.'
      required: [name, value, age_seconds]
      properties:
        name:
          type: string
        value:
          type: number
        age_seconds:
          type: integer
          format: int64
        day:
          $ref: '#/components/schemas/MetricDay'
          description: if it was asked for, and has values
    MetricsRequest:
      type: object
      description: MetricsRequest is the body of POST /v1/metrics. A null value is ignored, not read as zero.
      additionalProperties: false
      properties:
        values:
          type: object
          additionalProperties:
            type: [number, "null"]
    MetricsView:
      type: object
      description: MetricsView is how a machine fares, as it says itself. Times are by the clock of who has asked. What a daemon measures by itself is called cpu_percent, memory_percent, disk_percent, disk_free_bytes, temperature_celsius, battery_percent and program_restarts; a machine that cannot tell one lacks it.
      required: [schema, node, time, metrics, facts, breached, failing]
      properties:
        schema:
          type: string
          const: starling.metrics/v1
        node:
          type: string
        time:
          type: string
          format: date-time
        metrics:
          type: array
          items:
            $ref: '#/components/schemas/MetricView'
          description: by name
        facts:
          type: object
          additionalProperties:
            type: string
          description: '`facts` are what changes seldom: "system", "kernel", "drivers", "firmware", "hardware".'
        breached:
          type: array
          items:
            $ref: '#/components/schemas/MetricTrouble'
          description: '`breached` are the thresholds that are breached now, `failing` the sources that give no values.'
        failing:
          type: array
          items:
            $ref: '#/components/schemas/MetricTrouble'
          description: '`breached` are the thresholds that are breached now, `failing` the sources that give no values.'
    NodeDocument:
      type: object
      description: A NodeDocument is the response that describes one member.
      required: [schema, id, index, role, labels, self, revoked, no_vote, voter, leader, state, since_seconds, too_old, held, halted, leaving, reports]
      properties:
        schema:
          type: string
          const: starling.node/v1
        id:
          type: string
        index:
          type: integer
        role:
          type: string
        labels:
          type: object
          additionalProperties:
            type: string
        self:
          type: boolean
        revoked:
          type: boolean
        no_vote:
          type: boolean
        voter:
          type: boolean
        leader:
          type: boolean
        state:
          type: string
          description: '"alive", "suspect", "dead", "left", "unheard"'
        since_seconds:
          type: integer
          format: int64
        host:
          type: string
        level:
          type: integer
        too_old:
          type: boolean
        held:
          type: boolean
          description: its gate is closed
        halted:
          type: boolean
        leaving:
          type: boolean
        reports:
          type: array
          items:
            $ref: '#/components/schemas/ReportView'
        goodbye:
          type: boolean
          description: '`goodbye` says of a member that is off that it said so before, to this node or to another.'
    NodeView:
      type: object
      description: 'A NodeView is one member. `state` is gossip''s word, and "unheard" for one that was not heard in this run. Voters and operators hear every robot''s reports, others only their own: then `reports` is empty.'
      required: [id, index, role, labels, self, revoked, no_vote, voter, leader, state, since_seconds, too_old, held, halted, leaving, reports]
      properties:
        id:
          type: string
        index:
          type: integer
        role:
          type: string
        labels:
          type: object
          additionalProperties:
            type: string
        self:
          type: boolean
        revoked:
          type: boolean
        no_vote:
          type: boolean
        voter:
          type: boolean
        leader:
          type: boolean
        state:
          type: string
          description: '"alive", "suspect", "dead", "left", "unheard"'
        since_seconds:
          type: integer
          format: int64
        host:
          type: string
        level:
          type: integer
        too_old:
          type: boolean
        held:
          type: boolean
          description: its gate is closed
        halted:
          type: boolean
        leaving:
          type: boolean
        reports:
          type: array
          items:
            $ref: '#/components/schemas/ReportView'
        goodbye:
          type: boolean
          description: '`goodbye` says of a member that is off that it said so before, to this node or to another.'
    Nodes:
      type: object
      description: Nodes is every member of the roster, as seen from one node.
      required: [schema, time, seen_by, nodes]
      properties:
        schema:
          type: string
          const: starling.nodes/v1
        time:
          type: string
          format: date-time
        seen_by:
          type: string
        nodes:
          type: array
          items:
            $ref: '#/components/schemas/NodeView'
          description: by index
    OrderView:
      type: object
      description: OrderView is the newest order that the node has verified.
      required: [generation, index, digest, level, build_level, time, age_seconds]
      properties:
        generation:
          type: integer
          format: int64
        index:
          type: integer
          format: int64
        digest:
          type: string
        level:
          type: integer
          description: the swarm's feature level
        build_level:
          type: integer
          description: the newest that this build reads
        time:
          type: string
          format: date-time
          description: by the leader's clock
        age_seconds:
          type: integer
          format: int64
        roster_before:
          type: string
          description: '`roster_before` is the roster that the order names, while the one here was made from it and the swarm has not decided on that: what a further one is to replace.'
    Outcome:
      type: object
      description: An Outcome is the response to a request that returns no other data.
      required: [schema, text]
      properties:
        schema:
          type: string
          const: starling.done/v1
        text:
          type: string
        published:
          type: boolean
          description: '`published` is true if the voters have received the trust metadata.'
    OwnLink:
      type: object
      description: An OwnLink is the way to another member.
      required: [member, round_trip_us, up, down]
      properties:
        member:
          type: string
        round_trip_us:
          type: integer
          format: int64
          description: 0 is not known
        up:
          type: integer
          format: int64
          description: '`up` and `down` are bytes of images per second, to it and from it, in the last seconds.'
        down:
          type: integer
          format: int64
          description: '`up` and `down` are bytes of images per second, to it and from it, in the last seconds.'
    OwnProbe:
      type: object
      description: An OwnProbe is how a probe went last.
      required: [name, result, age_seconds]
      properties:
        name:
          type: string
        result:
          type: string
          description: '"passes", "fails" or "not run"'
        text:
          type: string
          description: why it fails; only for who may have its logs
        age_seconds:
          type: integer
          format: int64
    OwnProgram:
      type: object
      description: An OwnProgram is one component of a member.
      required: [component, running, phase, probes]
      properties:
        component:
          type: string
        running:
          type: string
          description: version; empty is none
        phase:
          type: string
        lock:
          type: string
          description: '`lock` is why its update lock is closed; empty is open.'
        probes:
          type: array
          items:
            $ref: '#/components/schemas/OwnProbe'
    OwnView:
      type: object
      description: 'An OwnView is what only a member itself knows: whom it hears, which pieces it has, how its probes go.'
      required: [schema, node, time, links, hears, pieces, programs, free_bytes, disk_bytes, metrics]
      properties:
        schema:
          type: string
          const: starling.own/v1
        node:
          type: string
        time:
          type: string
          format: date-time
          description: when the answer came, by the clock of who asked
        links:
          type: array
          items:
            $ref: '#/components/schemas/OwnLink'
          description: '`links` are members that have answered it lately: those that it trades pieces with, then the nearest.'
        hears:
          type: integer
          description: '`hears` is how many other members it takes to be alive.'
        pieces:
          type: array
          items:
            $ref: '#/components/schemas/PiecesView'
          description: '`pieces` are those of the images that it fetches or has fetched last, one for a component.'
        programs:
          type: array
          items:
            $ref: '#/components/schemas/OwnProgram'
          description: '`programs` are its components.'
        free_bytes:
          type: integer
          format: int64
          description: '`free_bytes` of `disk_bytes` are free where its state lies; both are 0 if it cannot tell.'
        disk_bytes:
          type: integer
          format: int64
          description: '`free_bytes` of `disk_bytes` are free where its state lies; both are 0 if it cannot tell.'
        metrics:
          type: array
          items:
            $ref: '#/components/schemas/MetricView'
          description: '`metrics` are the newest values, by name.'
    PackRequest:
      type: object
      description: PackRequest identifies two releases by their digests.
      additionalProperties: false
      properties:
        from:
          type: string
        to:
          type: string
        beside:
          type: boolean
          description: '`beside` builds the packs in the background, so that the response arrives within a second.'
    PackView:
      type: object
      description: A PackView says what robots of one variant save.
      required: [variant, image_bytes, missing_bytes, wire_bytes, fetch_bytes, text]
      properties:
        variant:
          type: string
        image_bytes:
          type: integer
          format: int64
        missing_bytes:
          type: integer
          format: int64
          description: of the image, which the older one does not have
        wire_bytes:
          type: integer
          format: int64
          description: what those take on the wire as chunks
        fetch_bytes:
          type: integer
          format: int64
          description: 'what a robot fetches instead: the pack, and chunks that are not in it'
        text:
          type: string
    Packs:
      type: object
      description: Packs are the packs from one release to another, by the variants of the newer one.
      required: [schema, from, to, packs]
      properties:
        schema:
          type: string
          const: starling.packs/v1
        from:
          type: string
        to:
          type: string
        packs:
          type: array
          items:
            $ref: '#/components/schemas/PackView'
        making:
          type: boolean
          description: '`making` says that they are still being made, and will be served then.'
    PeerFaults:
      type: object
      description: A PeerFaults counts what one peer did wrong since the node was started.
      required: [member, kind, count, last, text, out]
      properties:
        member:
          type: string
          description: '`member` is its name, or the address of a stranger.'
        kind:
          type: string
          description: '"wrong-bytes", "protocol", "false-have", "stalled", "flood"'
        count:
          type: integer
          format: int64
        last:
          type: string
          format: date-time
        text:
          type: string
          description: of the last
        out:
          type: boolean
          description: '`out` says that this node leaves it out, for some minutes after `last`.'
    PiecesView:
      type: object
      description: A PiecesView is which parts of an image a member has, verified.
      required: [component, version, pieces, parts]
      properties:
        component:
          type: string
        version:
          type: string
        pieces:
          type: integer
          description: of the whole image
        parts:
          type: string
          description: '`parts` has one digit for each of equal stretches of the pieces: 0 is none of them, 9 is all. While a pack is fetched, its verified pieces count for those that it will make, up to 8.'
    PlanTransfer:
      type: object
      description: A PlanTransfer is what the plan of the open rollout asks of transfers. Rates are in bytes per second, 0 is no limit.
      required: [rollout, release, max_up, max_down, max_peer, only_when, text]
      properties:
        rollout:
          type: integer
          format: int64
        release:
          type: string
          description: version
        max_up:
          type: integer
          format: int64
        max_down:
          type: integer
          format: int64
        max_peer:
          type: integer
          format: int64
        only_when:
          type: array
          items:
            type: string
        text:
          type: string
          description: the same, as one sentence
    Problem:
      type: object
      description: A Problem is an error with a suggested next step. It is the body of every error response.
      required: [schema, code, reason, next]
      properties:
        schema:
          type: string
          const: starling.problem/v1
        code:
          type: string
        reason:
          type: string
          description: what happened and why
        next:
          type: string
          description: suggested next step; may be empty
    ProgramRequest:
      type: object
      description: A ProgramRequest is a person's word on a component's program. A program that is a systemd unit can be stopped and started with systemctl as well.
      additionalProperties: false
      properties:
        component:
          type: string
          description: empty is the only one
        action:
          type: string
          description: '"stop" or "start"'
    Quorum:
      type: object
      description: Quorum says who decides, and whether enough of them are there, as seen here.
      required: [ok, need, alive, voters, text]
      properties:
        ok:
          type: boolean
        need:
          type: integer
        alive:
          type: integer
        leader:
          type: string
          description: as far as this node knows
        term:
          type: integer
          format: int64
          description: known to voters only
        voters:
          type: array
          items:
            $ref: '#/components/schemas/Voter'
        text:
          type: string
          description: '`text` is one sentence; if too few are there, it names who must be on.'
    ReachRequest:
      type: object
      description: A ReachRequest holds the address of a member.
      additionalProperties: false
      properties:
        address:
          type: string
          description: a host, or the host:port of its gossip listener
    Reached:
      type: object
      description: Reached is what came of asking at an address.
      required: [schema, address, alive, text]
      properties:
        schema:
          type: string
          const: starling.reached/v1
        address:
          type: string
        alive:
          type: integer
          description: members within reach now, this one included
        text:
          type: string
    ReleaseName:
      type: object
      description: A ReleaseName names a release for people and tools.
      required: [digest]
      properties:
        component:
          type: string
        version:
          type: string
          description: empty if the trust metadata does not list it
        counter:
          type: integer
          format: int64
        digest:
          type: string
    ReleaseView:
      type: object
      description: A ReleaseView is one release with how the swarm stands to it.
      required: [digest, active, previous, rolling, quarantined, variants, held]
      properties:
        component:
          type: string
        version:
          type: string
          description: empty if the trust metadata does not list it
        counter:
          type: integer
          format: int64
        digest:
          type: string
        active:
          type: boolean
        previous:
          type: boolean
        rolling:
          type: boolean
          description: a rollout of it is under way
        quarantined:
          type: boolean
        variants:
          type: array
          items:
            type: string
          description: empty if the release document is not here
        notes:
          type: string
        held:
          type: array
          items:
            type: string
          description: variants whose image is served from here
    Releases:
      type: object
      description: Releases are what the owner has signed, as far as this node knows.
      required: [schema, time, trust, releases]
      properties:
        schema:
          type: string
          const: starling.releases/v1
        time:
          type: string
          format: date-time
        trust:
          $ref: '#/components/schemas/TrustView'
        releases:
          type: array
          items:
            $ref: '#/components/schemas/ReleaseView'
          description: by component, then counter
    ReplaceRequest:
      type: object
      description: A ReplaceRequest says what the new computer's invite shall be; both are as in an InviteRequest.
      additionalProperties: false
      properties:
        seconds:
          type: integer
          format: int64
        addresses:
          type: array
          items:
            type: string
    Replacement:
      type: object
      description: A Replacement is what Replace did.
      required: [schema, invite, withdrawn]
      properties:
        schema:
          type: string
          const: starling.replacement/v1
        invite:
          oneOf:
            - $ref: '#/components/schemas/Invite'
            - type: "null"
        revoked:
          $ref: '#/components/schemas/Revocation'
          description: '`revoked` is none if the member was revoked before.'
        withdrawn:
          type: array
          items:
            type: string
          description: '`withdrawn` are the ids of earlier invites for this name that nobody has used.'
    ReportView:
      type: object
      description: A ReportView is what a robot last said of one component.
      required: [component, age_seconds, phase, progress_permille, result, healthy_seconds, crashes, probe_failures, order, held, leaving]
      properties:
        component:
          type: string
        age_seconds:
          type: integer
          format: int64
          description: since the member last said anything
        running:
          $ref: '#/components/schemas/ReleaseName'
        release:
          $ref: '#/components/schemas/ReleaseName'
          description: what `phase` and `result` are about
        phase:
          type: string
        progress_permille:
          type: integer
        result:
          type: string
        reason:
          type: string
        healthy_seconds:
          type: integer
          format: int64
        crashes:
          type: integer
        probe_failures:
          type: integer
        order:
          type: string
          description: 'the newest that it has verified: "g1/42"'
        held:
          type: boolean
        leaving:
          type: boolean
    Revocation:
      type: object
      description: A Revocation is what a revoke did.
      required: [schema, node, epoch, was_voter, held, text]
      properties:
        schema:
          type: string
          const: starling.revocation/v1
        node:
          type: string
        epoch:
          type: integer
          format: int64
          description: of the roster that no longer has it
        was_voter:
          type: boolean
        held:
          type: array
          items:
            $ref: '#/components/schemas/ReportView'
          description: 'what it was known to have: tell who must know'
        text:
          type: string
    RobotRoom:
      type: object
      description: RobotRoom is what one robot says.
      required: [id, lack_bytes, reserve_bytes]
      properties:
        id:
          type: string
        lack_bytes:
          type: integer
          format: int64
          description: '`lack_bytes` must be freed before the robot can fetch the release; 0 is room enough. `reserve_bytes` is what it keeps free of images.'
        reserve_bytes:
          type: integer
          format: int64
          description: '`lack_bytes` must be freed before the robot can fetch the release; 0 is room enough. `reserve_bytes` is what it keeps free of images.'
    RollbackRequest:
      type: object
      description: A RollbackRequest rolls back a component of this robot.
      additionalProperties: false
      properties:
        component:
          type: string
          description: may be empty if the robot has only one component
        reason:
          type: string
          description: free text for display
    RolloutCounts:
      type: object
      description: 'RolloutCounts are robots, as far as `seen_by` knows: it has reports of `heard` of them, the oldest from `oldest_seconds` ago. Voters and operators hear all robots, others only themselves.'
      required: [seen_by, robots, apart, heard, oldest_seconds, opened, open, committed, switching, fetching, failed, deferred]
      properties:
        seen_by:
          type: string
        robots:
          type: integer
          description: in the roster
        apart:
          type: integer
          description: 'of these, that the plan leaves out: what follows does not count them'
        heard:
          type: integer
        oldest_seconds:
          type: integer
          format: int64
        opened:
          type: integer
          description: were in a batch; by the order
        open:
          type: integer
          description: may switch now; by the order
        committed:
          type: integer
        switching:
          type: integer
          description: armed, on trial or going back
        fetching:
          type: integer
          description: or ready to switch
        failed:
          type: integer
        deferred:
          type: integer
    RolloutDetail:
      type: object
      description: A RolloutDetail is one rollout with what this node saw of it, oldest first.
      required: [schema, id, component, release, status, final, stage, text, open, opened, details, events]
      properties:
        schema:
          type: string
          const: starling.rollout-detail/v1
        id:
          type: integer
          format: int64
        component:
          type: string
        release:
          $ref: '#/components/schemas/ReleaseName'
        from:
          $ref: '#/components/schemas/ReleaseName'
        plan:
          type: string
          description: digest
        status:
          type: string
        final:
          type: boolean
        stage:
          type: string
        wave:
          type: integer
        batch:
          type: integer
        reason:
          type: string
        text:
          type: string
          description: '`text` is one sentence: where it stands and why.'
        open:
          type: array
          items:
            type: string
          description: names of the robots that may switch now
        opened:
          type: array
          items:
            type: string
          description: of those that were in a batch so far
        missing:
          type: array
          items:
            type: string
          description: '`missing` are the robots that the end of the rollout has not reached yet: they do not run a release that is finished, or still run one that was taken back. It is absent where that is not known: before the end, and on robots that do not hear all others.'
        counts:
          $ref: '#/components/schemas/RolloutCounts'
        details:
          type: array
          items:
            type: string
          description: what a voter knows beyond the order
        events:
          type: array
          items:
            $ref: '#/components/schemas/Event'
    RolloutView:
      type: object
      description: RolloutView is one rollout. Of one that is over, only what the history of this node has may be known; then `counts` is none.
      required: [id, component, release, status, final, stage, text, open, opened]
      properties:
        id:
          type: integer
          format: int64
        component:
          type: string
        release:
          $ref: '#/components/schemas/ReleaseName'
        from:
          $ref: '#/components/schemas/ReleaseName'
        plan:
          type: string
          description: digest
        status:
          type: string
        final:
          type: boolean
        stage:
          type: string
        wave:
          type: integer
        batch:
          type: integer
        reason:
          type: string
        text:
          type: string
          description: '`text` is one sentence: where it stands and why.'
        open:
          type: array
          items:
            type: string
          description: names of the robots that may switch now
        opened:
          type: array
          items:
            type: string
          description: of those that were in a batch so far
        missing:
          type: array
          items:
            type: string
          description: '`missing` are the robots that the end of the rollout has not reached yet: they do not run a release that is finished, or still run one that was taken back. It is absent where that is not known: before the end, and on robots that do not hear all others.'
        counts:
          $ref: '#/components/schemas/RolloutCounts'
    Rollouts:
      type: object
      description: Rollouts are those that this node knows of, the newest first.
      required: [schema, time, seen_by, started, rollouts]
      properties:
        schema:
          type: string
          const: starling.rollouts/v1
        time:
          type: string
          format: date-time
        seen_by:
          type: string
        started:
          type: integer
          format: int64
          description: how many there ever were, by the order, and one for each new start of the swarm
        rollouts:
          type: array
          items:
            $ref: '#/components/schemas/RolloutView'
    Room:
      type: object
      description: Room is which robots have room for a release, as they say themselves.
      required: [schema, component, version, robots]
      properties:
        schema:
          type: string
          const: starling.room/v1
        component:
          type: string
        version:
          type: string
        robots:
          type: array
          items:
            $ref: '#/components/schemas/RobotRoom'
          description: that have answered, in the roster's order
    RunsOn:
      type: object
      description: RunsOn is how many robots run a release of a component.
      required: [component, release, robots]
      properties:
        component:
          type: string
        release:
          $ref: '#/components/schemas/ReleaseName'
        robots:
          type: integer
    Seed:
      type: object
      description: 'A Seed is an image that this node serves. What was sent before `since` is not counted: the figures are kept in memory, and start anew with the node.'
      required: [release, variant, image, bytes, sent_bytes, sent_ratio, since, takers, safe_to_leave]
      properties:
        release:
          $ref: '#/components/schemas/ReleaseName'
        variant:
          type: string
        image:
          type: string
          description: of its manifest
        bytes:
          type: integer
          format: int64
        sent_bytes:
          type: integer
          format: int64
        sent_ratio:
          type: number
          description: how often the image has left this node
        since:
          type: string
          format: date-time
          description: '`sent_bytes` and `sent_ratio` count from here'
        takers:
          type: integer
          description: members that fetch from here now
        safe_to_leave:
          type: boolean
    Self:
      type: object
      description: Self is this node's entry in the roster.
      required: [id, index, key, role, labels, platform, operator, voter, leader]
      properties:
        id:
          type: string
        index:
          type: integer
        key:
          type: string
        role:
          type: string
        labels:
          type: [object, "null"]
          additionalProperties:
            type: string
        platform:
          type: string
        address:
          type: string
          description: where others reach it; empty without a network
        operator:
          type: boolean
          description: this node signs rosters and lets robots in
        voter:
          type: boolean
        leader:
          type: boolean
    Status:
      type: object
      description: Status is how a swarm looks from one node, for people and tools. Ages are in seconds before `time`.
      required: [schema, time, warnings, summary, joined, swarm, trust_root, self, halted, quorum, members, components, quarantine, here, seeds, transfer, last_event]
      properties:
        schema:
          type: string
          const: starling.status/v1
        time:
          type: string
          format: date-time
        warnings:
          type: array
          items:
            $ref: '#/components/schemas/Warning'
          description: '`warnings` come first: what a person should do something about.'
        summary:
          type: string
          description: '`summary` is one line for people.'
        joined:
          type: boolean
          description: '`joined` is false until the node takes part; then `text` says what it waits for, and what follows is empty.'
        text:
          type: string
          description: '`joined` is false until the node takes part; then `text` says what it waits for, and what follows is empty.'
        swarm:
          type: string
        trust_root:
          type: string
        self:
          $ref: '#/components/schemas/Self'
        order:
          $ref: '#/components/schemas/OrderView'
          description: none before the first generation
        feature_level:
          $ref: '#/components/schemas/LevelView'
          description: '`feature_level` is none unless the swarm''s level is below what this build reads.'
        halted:
          type: boolean
        halt_reason:
          type: string
        alarm:
          type: string
        quorum:
          $ref: '#/components/schemas/Quorum'
        members:
          $ref: '#/components/schemas/MemberCounts'
        components:
          type: array
          items:
            $ref: '#/components/schemas/SwarmComponent'
        quarantine:
          type: array
          items:
            $ref: '#/components/schemas/ReleaseName'
        rollout:
          $ref: '#/components/schemas/RolloutView'
          description: the last one that was started
        beside:
          type: array
          items:
            $ref: '#/components/schemas/RolloutView'
          description: '`beside` are the rollouts of other components that go on meanwhile, as far as this node has heard.'
        others:
          type: array
          items:
            $ref: '#/components/schemas/RunsOn'
          description: '`others` are releases that robots run though they are not active, as far as this node hears robots.'
        adopted:
          type: integer
          description: robots that run the program they had before Starling
        here:
          type: array
          items:
            $ref: '#/components/schemas/ComponentView'
          description: this robot's components
        seeds:
          type: array
          items:
            $ref: '#/components/schemas/Seed'
          description: images served from here
        transfer:
          $ref: '#/components/schemas/Transfer'
          description: how images use this machine's links
        last_event:
          type: integer
          format: int64
          description: number of the newest event of this node
        prometheus:
          type: string
          description: '`prometheus` is the URL at which this node is scraped, if it can be.'
    StoreCheck:
      type: object
      description: A StoreCheck is what reading all images of this node has found.
      required: [schema, ok, bytes, images, text]
      properties:
        schema:
          type: string
          const: starling.storecheck/v1
        ok:
          type: boolean
        bytes:
          type: integer
          format: int64
          description: read
        images:
          type: array
          items:
            $ref: '#/components/schemas/CheckedImage'
        text:
          type: string
    StoreView:
      type: object
      description: A StoreView is what images this node keeps beside its slots, oldest first.
      required: [schema, free_bytes, disk_bytes, images]
      properties:
        schema:
          type: string
          const: starling.store/v1
        free_bytes:
          type: integer
          format: int64
          description: on the disk of the node's directory
        disk_bytes:
          type: integer
          format: int64
        images:
          type: array
          items:
            $ref: '#/components/schemas/StoredImage'
    StoredImage:
      type: object
      description: A StoredImage is one of them.
      required: [image, releases, pack, bytes, since, served]
      properties:
        image:
          type: string
        releases:
          type: array
          items:
            type: string
          description: '"app 1.2 mk1" for each variant that it is, or the two of a pack'
        pack:
          type: boolean
        bytes:
          type: integer
          format: int64
          description: on the disk
        since:
          type: string
          format: date-time
        served:
          type: boolean
        needed:
          type: string
          description: '`needed` says who needs it; empty is nobody: then it may be collected.'
    SwarmComponent:
      type: object
      description: A SwarmComponent is what the swarm has decided for one component.
      required: [name, floor]
      properties:
        name:
          type: string
        active:
          $ref: '#/components/schemas/ReleaseName'
        previous:
          $ref: '#/components/schemas/ReleaseName'
        floor:
          type: integer
          format: int64
    Transfer:
      type: object
      description: 'Transfer is how images use this machine''s links. Rates are in bytes per second; a limit of 0 is none. The limits are those in force: the configuration''s, or the open plan''s where that is lower. `only_when` is the configuration''s.'
      required: [profile, max_up, max_down, max_peer, max_control, now, slowed, floored, interfaces, only_when, congestion_control, measured, faults]
      properties:
        profile:
          type: string
          description: '"lan", "mesh", "narrow" or "local"'
        max_up:
          type: integer
          format: int64
        max_down:
          type: integer
          format: int64
        max_peer:
          type: integer
          format: int64
        max_control:
          type: integer
          format: int64
          description: '`max_control` is what may be sent beside images and documents.'
        now:
          type: integer
          format: int64
          description: '`now` is what may be sent at this moment. `slowed` says that it is less because queues on the link are growing, `floored` because the robot spares itself.'
        slowed:
          type: boolean
          description: '`now` is what may be sent at this moment. `slowed` says that it is less because queues on the link are growing, `floored` because the robot spares itself.'
        floored:
          type: boolean
          description: '`now` is what may be sent at this moment. `slowed` says that it is less because queues on the link are growing, `floored` because the robot spares itself.'
        interfaces:
          type: array
          items:
            type: string
          description: 'none: all'
        only_when:
          type: array
          items:
            type: string
        plan:
          $ref: '#/components/schemas/PlanTransfer'
          description: '`plan` is what the plan of the open rollout asks for beside the configuration, absent if that is nothing, or the plan is not here.'
        waits:
          type: string
          description: why nothing is fetched now
        congestion_control:
          $ref: '#/components/schemas/CongestionControl'
          description: '`congestion_control` is the TCP congestion control in use.'
        measured:
          type: array
          items:
            $ref: '#/components/schemas/LinkRate'
          description: '`measured` are links in use since the node was started, as they were seen here.'
        faults:
          type: array
          items:
            $ref: '#/components/schemas/PeerFaults'
    TrustView:
      type: object
      description: TrustView says which trust metadata this node has, and which the swarm has.
      required: [root, targets, digest, expires, expired, published]
      properties:
        root:
          type: integer
          format: int64
        targets:
          type: integer
          format: int64
        digest:
          type: string
        expires:
          type: string
          format: date-time
        expired:
          type: boolean
        published:
          type: boolean
          description: the voters have it too
    Voter:
      type: object
      description: A Voter is one seat.
      required: [id, index, alive, state, leader, self]
      properties:
        id:
          type: string
        index:
          type: integer
        alive:
          type: boolean
        state:
          type: string
        leader:
          type: boolean
        self:
          type: boolean
    Warning:
      type: object
      description: A Warning is something that a person should look at.
      required: [code, text, next]
      properties:
        code:
          type: string
          description: '"halted", "alarm", "no_quorum", …'
        text:
          type: string
          description: one sentence
        next:
          type: string
          description: what to do
    Work:
      type: object
      description: A Work is something that this node does for somebody who waits, and that takes as long as an image is large.
      required: [kind, name, done_bytes, total_bytes]
      properties:
        kind:
          type: string
          description: '"import", "pack" or "verify"'
        name:
          type: string
          description: 'the file, or the releases: "1.4.2 to 1.5.0"; empty for verify'
        done_bytes:
          type: integer
          format: int64
        total_bytes:
          type: integer
          format: int64
          description: 0 is not known yet
    Works:
      type: object
      description: Works is what this node is at.
      required: [schema, works]
      properties:
        schema:
          type: string
          const: starling.works/v1
        works:
          type: array
          items:
            $ref: '#/components/schemas/Work'
