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
  /v1/nodes/{id}/retry:
    get:
      operationId: getRetry
      tags: [look]
      summary: The state of a retry on a robot
      description: Shows for each component whether the active release has failed, is being retried or is committed. An operator's node can query any robot; other nodes only themselves.
      parameters:
        - name: id
          in: path
          required: true
          description: The member's name.
          schema:
            type: string
        - name: component
          in: query
          required: false
          description: The default is all components.
          schema:
            type: string
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/RetryStatus'
        default:
          $ref: '#/components/responses/Problem'
    post:
      operationId: retry
      tags: [machine]
      summary: Try the active release again after it has failed
      description: Responds when the retry has begun; `accepted` marks the components that it affects. An operator's node can name any robot; other nodes only themselves. The problem code is `partly` if the robot does not respond, and `refused` if it runs an older Starling.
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
              $ref: '#/components/schemas/RetryRequest'
            example:
              component: app
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/RetryStatus'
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
  /v1/fleet-config/{version}:
    get:
      operationId: getFleetConfig
      tags: [look]
      summary: A signed version of the fleet configuration
      description: The node downloads the release from other members if necessary.
      parameters:
        - name: version
          in: path
          required: true
          description: The release's version.
          schema:
            type: string
      responses:
        "200":
          description: The file `config.json` of the release. Secrets in it are encrypted.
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
  /v1/nodes/{id}/packages:
    get:
      operationId: getPackages
      tags: [look]
      summary: A robot's system packages
      description: Compares them with the packages that its installed and its next releases were tested with. They are requested from the robot.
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
                $ref: '#/components/schemas/MemberPackages'
        default:
          $ref: '#/components/responses/Problem'
  /v1/packages:
    post:
      operationId: queryPackages
      tags: [look]
      summary: The system packages of robots, for a release
      description: Read-only. Robots respond only to an operator's node. Those that do not respond within four seconds are omitted.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/PackagesRequest'
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PackagesResponse'
        default:
          $ref: '#/components/responses/Problem'
  /v1/departure:
    get:
      operationId: getDeparture
      tags: [look]
      summary: Whether this node may go offline
      description: Checks that other members have the images and metadata that robots need from this node. The node queries the base stations, which may take a few seconds.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Departure'
        default:
          $ref: '#/components/responses/Problem'
  /v1/checkup:
    get:
      operationId: getCheckup
      tags: [look]
      summary: Test the ports, MTU, links and clocks between this node and other members
      description: Returns the measurements of `starling doctor`, including this machine's disk and container engine. It takes several seconds if a port is blocked.
      parameters:
        - name: node
          in: query
          required: false
          description: A member's name. The default is a sample of up to 12 members.
          schema:
            type: string
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Checkup'
        default:
          $ref: '#/components/responses/Problem'
  /v1/delivery:
    get:
      operationId: getDelivery
      tags: [look]
      summary: Check whether members can download from this node
      description: Checks up to eight online robots and base stations, and responds as soon as one of them can.
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Delivery'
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
  /v1/robot:
    get:
      operationId: getRobot
      tags: [look]
      summary: This robot and the releases of its peers
      description: Peers need no voter to learn each other's releases.
      parameters:
        - name: after
          in: query
          required: false
          description: Wait up to 30 s for a state with another tag.
          schema:
            type: string
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/RobotState'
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
      summary: Stop, start or restart the program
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
  /v1/variables:
    post:
      operationId: readVariables
      tags: [machine]
      summary: The variables of a robot's programs, and their sources
      description: An operator's node can name any robot; other nodes only themselves. The values of secrets are never included. Read-only, but uses POST because robot.yaml may contain passwords.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/VariablesRequest'
            example:
              node: r07
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Variables'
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
  /v1/withdrawals:
    post:
      operationId: withdraw
      tags: [swarm]
      summary: Roll back a release without a quorum
      description: The voters record the rollback when they have a quorum. The response lists the members that have received the document.
      x-group: true
      requestBody:
        description: A signed `rollout.Withdrawal` in its envelope.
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
                $ref: '#/components/schemas/RollbackDelivery'
        default:
          $ref: '#/components/responses/Problem'
  /v1/nodes/{id}/program/ticket:
    post:
      operationId: programTicket
      tags: [swarm]
      summary: Request the ticket for a remote restart, stop or start
      description: The ticket is valid for one command, for a few seconds. Only on an operator's node.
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
              $ref: '#/components/schemas/TicketRequest'
            example:
              component: app
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ProgramTicket'
        default:
          $ref: '#/components/responses/Problem'
  /v1/nodes/{id}/program:
    post:
      operationId: controlProgram
      tags: [swarm]
      summary: Restart, stop or start a robot's program
      description: Responds when the program has exited, or runs and passes its probes. `outcome` shows a refusal or a failure on the robot. The actions `permit` and `release` change the program's update lock instead. Only on an operator's node.
      parameters:
        - name: id
          in: path
          required: true
          description: The member's name.
          schema:
            type: string
      requestBody:
        description: A signed `control.Command` in its envelope, with a fresh ticket.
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
                $ref: '#/components/schemas/ProgramResult'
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
  /v1/power:
    post:
      operationId: setPower
      tags: [swarm]
      summary: Declare whether the robots' power is cut routinely
      description: Needs no quorum. Only on an operator's node.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/PowerRequest'
            example:
              intermittent: true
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
          description: An encoded `node.Handover`. With `?format=2`, it includes the state that a key rotation carries over.
          content:
            application/octet-stream:
              schema:
                type: string
                contentMediaType: application/octet-stream
        default:
          $ref: '#/components/responses/Problem'
  /v1/catch-up:
    post:
      operationId: catchUp
      tags: [swarm]
      summary: Fetch missed changes from other members
      description: ""
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Knowledge'
        default:
          $ref: '#/components/responses/Problem'
  /v1/voters:
    post:
      operationId: setVoters
      tags: [swarm]
      summary: Choose the voters
      description: Needs no quorum. Only on an operator's node.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/VotersRequest'
            example:
              names: [laptop]
              dry_run: true
      responses:
        "200":
          description: Success.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/VotersChange'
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
        | `failed` | 500 | general failure |
        | `usage` | 400 | invalid usage or configuration, or not found |
        | `halted` | 409 | the rollout was aborted or rolled back |
        | `waiting` | 409 | the rollout is paused or held, and needs an operator |
        | `timed_out` | 504 | the command timed out; a rollout in progress continues |
        | `no_quorum` | 503 | no quorum: too few voters are reachable |
        | `unreachable` | 503 | the agent is unreachable, or has not joined a swarm yet |
        | `bad_signature` | 422 | a signature or hash is invalid |
        | `refused` | 409 | not permitted, revoked, blocked, or a conflicting change |
        | `threshold` | 409 | a simulation or rehearsal exceeded a threshold |
        | `partly` | 409 | partial success: some robots were unreachable |
        | `locked` | 423 | another process is using the directory or the socket |
        | `missing` | 409 | completed with robots pending (offline, waiting or failed) |
        | `interrupted` | 499 | the command was interrupted; the swarm is not affected |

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
        code:
          type: string
          description: the condition; status shows a warning with the same code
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
      description: An AlertTest is the result of sending a test message through each alert channel. In a channel's entry, Sent is 1 if the message was delivered. Otherwise Error holds the cause of the failure.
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
        skipped:
          type: integer
          format: int64
          description: '`skipped` counts the messages that were not sent because another node had delivered the same alerts.'
        waiting:
          type: integer
        error:
          type: string
          description: error of the last attempt
    Alerts:
      type: object
      description: Alerts lists the active alerts of one node and the state of its alert channels. The API's name for an alert channel is "way".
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
      description: A AuditRequest asks for one page of an audit log. The first request selects the log segment that covers a given time, and later requests fetch the remaining pages of that segment.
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
    Cause:
      type: object
      description: A Cause is a code and its fields. Each code documents the fields that it uses. The zero value means that there is no cause.
      required: [code]
      properties:
        code:
          type: string
        robots:
          type: array
          items:
            type: string
        count:
          type: integer
          description: '`count` is a number of things, out of `total`.'
        total:
          type: integer
          description: '`count` is a number of things, out of `total`.'
        components:
          type: array
          items:
            type: string
        command:
          type: string
          description: '`command` is the shell command that removes the cause.'
        retry:
          type: string
          description: '`retry` is the state of a robot''s automatic retries, such as "retry in 4m". It is only displayed.'
        shortened:
          type: boolean
          description: '`shortened` reports that a part of `detail` is missing.'
        counter:
          type: integer
          format: int64
          description: '`counter` is the number with which a signed message is protected against replay.'
        detail:
          type: string
          description: '`detail` is free text from a robot, a program or a person. It is only ever displayed.'
    CheckedImage:
      type: object
      description: A CheckedImage is the result of verifying one image.
      required: [image, place, releases, chunks, damaged, missing, text]
      properties:
        image:
          type: string
        place:
          type: string
          description: '"images", or a slot such as "app/a"'
        releases:
          type: array
          items:
            type: string
        chunks:
          type: integer
        damaged:
          type: integer
          description: chunks that do not match the manifest
        missing:
          type: integer
          description: chunks that were already known to be missing
        modified:
          type: array
          items:
            type: string
          description: '`modified` and `added` are set for slots, and have up to 100 paths each. `added` files are not damage.'
        added:
          type: array
          items:
            type: string
          description: '`modified` and `added` are set for slots, and have up to 100 paths each. `added` files are not damage.'
        text:
          type: string
    Checkup:
      type: object
      description: A Checkup holds the measurements of one node.
      required: [schema, self, others, paths]
      properties:
        schema:
          type: string
          const: starling.checkup/v1
        self:
          $ref: '#/components/schemas/CheckupMember'
        others:
          type: integer
          description: '`others` is the number of other members, including those that were not checked.'
        paths:
          type: array
          items:
            $ref: '#/components/schemas/CheckupPath'
          description: '`paths` has one entry for each checked member, sorted by name.'
    CheckupMachine:
      type: object
      description: A CheckupMachine is the state of a member's clock, disk and container engine.
      required: [free_bytes, reserve_bytes, lack_bytes, engine_needed]
      properties:
        clock_synchronized:
          type: boolean
          description: '`clock_synchronized` is absent if the machine does not check its clock.'
        free_bytes:
          type: integer
          format: int64
          description: '`free_bytes` is the free space for the state directory, of which images may not use `reserve_bytes`.'
        reserve_bytes:
          type: integer
          format: int64
          description: '`free_bytes` is the free space for the state directory, of which images may not use `reserve_bytes`.'
        lack_bytes:
          type: integer
          format: int64
          description: '`lack_bytes` must be freed before the machine can download a release as large as the current one.'
        disk_error:
          type: string
          description: '`disk_error` explains why the disk cannot be written or measured.'
        engine:
          type: string
          description: '`engine` is the installed container engine, and `engine_error` explains why it does not work.'
        engine_error:
          type: string
          description: '`engine` is the installed container engine, and `engine_error` explains why it does not work.'
        engine_needed:
          type: boolean
          description: '`engine_needed` reports that a current release for this machine consists of containers.'
    CheckupMember:
      type: object
      description: A CheckupMember describes one end of a path.
      required: [id, role, host, gossip_port, bulk_port, control_port, online, voter, relayed, metered]
      properties:
        id:
          type: string
        role:
          type: string
        host:
          type: string
          description: '`host` is the advertised IP address. It is empty if no address is known.'
        outside_addresses:
          type: array
          items:
            type: string
          description: '`outside_addresses` lists the addresses at which the member may be reachable from outside its site.'
        gossip_port:
          type: integer
        bulk_port:
          type: integer
        control_port:
          type: integer
        online:
          type: boolean
        voter:
          type: boolean
        relayed:
          type: boolean
          description: '`relayed` is set for a member that connects through the members in `relays`, because it is outbound-only or its link is `metered`.'
        metered:
          type: boolean
          description: '`relayed` is set for a member that connects through the members in `relays`, because it is outbound-only or its link is `metered`.'
        relays:
          type: array
          items:
            type: string
          description: '`relayed` is set for a member that connects through the members in `relays`, because it is outbound-only or its link is `metered`.'
        relay_problem:
          type: string
          description: '`relay_problem` explains why this node has no relay, although it needs one.'
        unconnected_voters:
          type: array
          items:
            type: string
          description: '`unconnected_voters` lists the online voters to which this voter has no direct connection.'
        machine:
          $ref: '#/components/schemas/CheckupMachine'
          description: '`machine` is present for this node. An operator''s node also gets it from a member that it names.'
    CheckupPath:
      type: object
      description: A CheckupPath holds the measurements between this node and another member.
      required: [peer, outbound, inbound, dialed, excluded_here, excluded_there, link]
      properties:
        peer:
          $ref: '#/components/schemas/CheckupMember'
        request:
          type: string
          description: '`request` is the result of a request to the peer, by any route: "unsupported" for an older version, "rate_limited", or one of the results of a port.'
        outbound:
          $ref: '#/components/schemas/CheckupPorts'
          description: '`outbound` is measured by this node towards the peer, and `inbound` by the peer towards this node.'
        inbound:
          $ref: '#/components/schemas/CheckupPorts'
          description: '`outbound` is measured by this node towards the peer, and `inbound` by the peer towards this node.'
        dialed:
          type: boolean
          description: '`dialed` reports that the peer has opened one of its current connections to this node.'
        nat_address:
          type: string
          description: '`nat_address` is the address from which the peer sees this node connect, if this machine does not have it.'
        excluded_here:
          type: boolean
          description: '`excluded_here` and `excluded_there` report that transfer.interfaces forbids images on this path.'
        excluded_there:
          type: boolean
          description: '`excluded_here` and `excluded_there` report that transfer.interfaces forbids images on this path.'
        link:
          $ref: '#/components/schemas/Link'
        ping_loss:
          type: number
          description: '`ping_loss` is the share of gossip pings without a response, from 0 to 1.'
        clock_offset_ms:
          type: integer
          format: int64
          description: '`clock_offset_ms` is by how many milliseconds the peer''s clock is at least ahead, or behind if negative.'
    CheckupPorts:
      type: object
      description: 'CheckupPorts holds the results of probes in one direction: "ok", "timeout", "refused", "no_route", or "wrong_key" if another node responds. A result is absent if it was not checked.'
      properties:
        gossip_udp:
          type: string
        gossip_tcp:
          type: string
        bulk:
          type: string
        control:
          type: string
        freeze:
          type: string
        full_packets:
          type: string
          description: '`full_packets` is "timeout" if the path silently drops packets of more than about `max_packet_bytes`.'
        max_packet_bytes:
          type: integer
          description: '`full_packets` is "timeout" if the path silently drops packets of more than about `max_packet_bytes`.'
    CollectRequest:
      type: object
      description: A CollectRequest requests the removal of unneeded images.
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
    Collected:
      type: object
      description: A Collected lists the images that were removed or, with `dry_run`, would be removed.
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
      description: A ComponentView is the state of one component on this robot.
      required: [name, phase, slot, progress_permille, result, program, healthy_seconds, crashes, probe_failures, attempts_left, gate]
      properties:
        name:
          type: string
        phase:
          type: string
        release:
          $ref: '#/components/schemas/ReleaseName'
          description: the release being installed or on trial, otherwise the committed release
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
        cause:
          $ref: '#/components/schemas/Cause'
          description: '`cause` and `stop_cause` are `reason` and `stopped` as codes with fields. Older agents send neither.'
        stop_cause:
          $ref: '#/components/schemas/Cause'
          description: '`cause` and `stop_cause` are `reason` and `stopped` as codes with fields. Older agents send neither.'
        program:
          type: string
          description: '`program` is the state of the program of the release `running`. `program_cause` explains a failing or stopped program.'
        program_cause:
          type: string
          description: '`program` is the state of the program of the release `running`. `program_cause` explains a failing or stopped program.'
        stopped:
          type: string
          description: '`stopped` is the reason why the program is not running: it was stopped manually, or this robot cannot start it.'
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
        modified:
          type: array
          items:
            type: string
          description: '`modified` lists up to 100 files of the release `committed` that no longer match it.'
        last_exit:
          type: string
          description: '`last_exit` describes the program''s last unrequested exit since the node started, and includes its last line of output. `log` is the path of the program''s log file, or the command that shows its output.'
        log:
          type: string
          description: '`last_exit` describes the program''s last unrequested exit since the node started, and includes its last line of output. `log` is the path of the program''s log file, or the command that shows its output.'
        gate:
          $ref: '#/components/schemas/GateView'
    ConditionView:
      type: object
      description: A ConditionView is the state of one condition. `said` is true if the application has reported a value that has not expired. `left_seconds` is how long that value remains valid, or 0 if there is none.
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
      description: Conditions is the state of the conditions under which this robot downloads images.
      required: [schema, hold, text, conditions]
      properties:
        schema:
          type: string
          const: starling.conditions/v1
        hold:
          type: boolean
          description: '`hold` is true if images may be downloaded now. Otherwise `text` explains what is missing.'
        text:
          type: string
          description: '`hold` is true if images may be downloaded now. Otherwise `text` explains what is missing.'
        conditions:
          type: array
          items:
            $ref: '#/components/schemas/ConditionView'
    ConditionsRequest:
      type: object
      description: A ConditionsRequest is the application's report of this robot's state. `words` maps each condition to whether it holds.
      additionalProperties: false
      properties:
        words:
          type: object
          additionalProperties:
            type: boolean
        seconds:
          type: number
          description: how long the values are valid, at most a day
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
          description: '`reason` explains why the configured algorithm, which is BBR for "auto", is not in use: "denied" by the kernel, "missing" from the kernel or not loaded, "unsupported" on systems other than Linux, or "failed" for another cause. It is absent if the algorithm is in use.'
    Course:
      type: object
      description: A Course describes all stages of a rollout, as reported by the voter in `told_by`.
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
          description: '`stages` lists the stages in order. Skipped stages are omitted.'
        in_use:
          type: boolean
          description: '`in_use` is true if soak time counts only while a robot is in use.'
        metrics:
          type: array
          items:
            $ref: '#/components/schemas/CourseMetric'
          description: '`metrics` lists the metrics that the plan monitors.'
    CourseMetric:
      type: object
      description: A CourseMetric is a metric that a plan monitors.
      required: [name, limit_permille, holds]
      properties:
        name:
          type: string
        limit_permille:
          type: integer
          description: the allowed increase or, if negative, decrease
        finding:
          type: string
          description: '`finding` describes the result of the newest comparison, and is empty before the first. `holds` is true if that result holds the rollout.'
        holds:
          type: boolean
          description: '`finding` describes the result of the newest comparison, and is empty before the first. `holds` is true if that result holds the rollout.'
    CourseStage:
      type: object
      description: A CourseStage lists the robots that update in one stage, and the requirements of its gate.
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
          description: '`robots` lists the robots that update in this stage. In the soak stage it lists all monitored robots.'
        may_fail:
          type: integer
        soak_seconds:
          type: integer
          format: int64
          description: Each robot must be healthy for `soak_seconds`, and their healthy times must add up to `exposure_seconds`.
        exposure_seconds:
          type: integer
          format: int64
          description: Each robot must be healthy for `soak_seconds`, and their healthy times must add up to `exposure_seconds`.
    Delivery:
      type: object
      description: A Delivery is the result of checking whether members can download images from this node.
      required: [schema]
      properties:
        schema:
          type: string
          const: starling.delivery/v1
        problem:
          type: string
          description: '`problem` explains why none of the checked members can download from this node. It is absent if one can, and if no member is online or responds.'
    Departure:
      type: object
      description: A Departure reports whether the swarm can continue without this node.
      required: [schema, safe, text, missing]
      properties:
        schema:
          type: string
          const: starling.departure/v1
        safe:
          type: boolean
          description: '`safe` is true if other members have all images and metadata that the robots need from this node.'
        text:
          type: string
          description: '`text` names the members that have the images or, if `safe` is false, summarizes `missing`.'
        missing:
          type: array
          items:
            type: string
          description: '`missing` describes each thing that only this node has. It is empty if `safe` is true.'
    DiscardedDecision:
      type: object
      description: A DiscardedDecision was made in a history of the swarm that has lost against another.
      required: [kind, robots, text, next]
      properties:
        kind:
          type: string
          description: '`kind` is rollout, rollback, outdated_rollback, pause, revocation, member_list or voters.'
        release:
          $ref: '#/components/schemas/ReleaseName'
        robots:
          type: array
          items:
            type: string
          description: '`robots` have followed the decision or run its release, as far as this node knows.'
        text:
          type: string
        next:
          type: string
    Event:
      type: object
      description: An Event is an entry in a node's history, for display and for the audit. Numbers increase by one, so a client can detect missed events.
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
          description: '`component`, `release`, `phase` and `result` are set for kind "phase". `rollout`, `status` and `stage` are set for kind "order" if the event concerns a rollout.'
        release:
          type: string
          description: '`component`, `release`, `phase` and `result` are set for kind "phase". `rollout`, `status` and `stage` are set for kind "order" if the event concerns a rollout.'
        digest:
          type: string
        phase:
          type: string
          description: '`component`, `release`, `phase` and `result` are set for kind "phase". `rollout`, `status` and `stage` are set for kind "order" if the event concerns a rollout.'
        rollout:
          type: integer
          format: int64
          description: '`component`, `release`, `phase` and `result` are set for kind "phase". `rollout`, `status` and `stage` are set for kind "order" if the event concerns a rollout.'
        status:
          type: string
          description: '`component`, `release`, `phase` and `result` are set for kind "phase". `rollout`, `status` and `stage` are set for kind "order" if the event concerns a rollout.'
        stage:
          type: string
          description: '`component`, `release`, `phase` and `result` are set for kind "phase". `rollout`, `status` and `stage` are set for kind "order" if the event concerns a rollout.'
        reason:
          type: string
          description: why the rollout has this status, or why updates are frozen
        result:
          type: string
          description: 'for kind "phase": the update''s result so far, such as "failed"'
        frozen:
          type: boolean
          description: 'for kind "halt": true for a freeze, and false for its end'
        key:
          type: string
          description: '`key` is the short form of `member`''s key. It is set for SignedTwiceEvent.'
        cause:
          $ref: '#/components/schemas/Cause'
          description: '`cause` is the reason as a code with fields; see RolloutView.'
        settings:
          type: string
          description: '`settings` is the version of the fleet configuration that the rollout carries, if any.'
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
      description: An Explanation gives the reason for the state of a rollout or a node, and the recommended next step.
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
          description: empty if the explanation is about the rollout
        rollout:
          type: integer
          format: int64
        code:
          type: string
          description: '`code` is the machine-readable reason. For a rollout it is "running", "held", "halted", "no_quorum", …; for a node it is "gate_closed", "fetching", "out_of_reach", "no_variant", …'
        text:
          type: string
        details:
          type: array
          items:
            type: string
        next:
          type: string
        until:
          type: string
          description: '`until` is the condition that ends the node''s wait. It is absent if the node is not waiting.'
        target:
          $ref: '#/components/schemas/Target'
          description: '`target` names the rule that has decided what the robot runs, for the component that `text` describes. It is absent without a report on that component, and on older agents.'
    Facts:
      type: object
      description: Facts holds the system information that each robot reports. See MetricsView.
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
      description: A GateRequest is an application's request to change its update lock.
      additionalProperties: false
      properties:
        component:
          type: string
        action:
          type: string
          description: '"permit", "hold", "renew" or "release"'
        owner:
          type: string
        seconds:
          type: number
          description: how long a permit or hold is valid
        reason:
          type: string
        wait:
          type: number
          description: '`wait` makes the local API delay its response to "renew" for up to this many seconds, until the lease is lost or GateView.UpdateWaiting changes.'
    GateView:
      type: object
      description: A GateView is the state of a component's update lock.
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
        update_waiting:
          type: boolean
          description: '`update_waiting` is true while a release or new settings wait for this lock.'
    Halting:
      type: object
      description: A Halting is the result of distributing a freeze token.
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
          description: members that have received the token
        unheard:
          type: array
          items:
            type: string
          description: members that did not respond; other members forward it
        apart:
          type: array
          items:
            type: string
          description: '`apart` lists the members in `told` whose separate freeze service has responded. Only daemon.Halt contacts these services.'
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
      description: An InviteRequest holds the settings of a new invite.
      additionalProperties: false
      properties:
        labels:
          type: object
          additionalProperties:
            type: string
          description: '`labels` are assigned to the robots that join with the invite.'
        uses:
          type: integer
          description: '`uses` is how many robots may use the invite. Zero means one.'
        seconds:
          type: integer
          format: int64
          description: '`seconds` is how long the invite is valid. Zero means DefaultInviteLife.'
        role:
          type: string
          description: '`role` is "robot" (or empty) or "base".'
        no_vote:
          type: boolean
        addresses:
          type: array
          items:
            type: string
          description: '`addresses` are the host:port addresses at which robots reach this node''s bulk listener. If it is empty, the node lists its own addresses, and those of members that can relay to it.'
    Knowledge:
      type: object
      description: Knowledge describes how current a node's view of the swarm is.
      required: [schema]
      properties:
        schema:
          type: string
          const: starling.knowledge/v1
        outdated_since:
          type: string
          format: date-time
          description: '`outdated_since` is set if the node has reached no member, and others can have changed the swarm. It is the time of the last contact or, if that is unknown, of the newest known decision.'
        branches:
          type: array
          items:
            type: string
            contentEncoding: base64
          description: '`branches` holds the trust metadata that an owner must merge, and `in_use` the releases that the order needs.'
        in_use:
          type: array
          items:
            type: string
          description: '`branches` holds the trust metadata that an owner must merge, and `in_use` the releases that the order needs.'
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
      description: A LeaseView is one application's lease on an update lock.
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
      description: A LevelView explains why the swarm's feature level is lower than the highest level that this build supports.
      required: [next, waits_for, more, text]
      properties:
        next:
          type: integer
          description: the next feature level
        waits_for:
          type: array
          items:
            $ref: '#/components/schemas/LevelWait'
          description: '`waits_for` lists the first members that block the next level, as this node sees them. `more` is the number of further such members.'
        more:
          type: integer
          description: '`waits_for` lists the first members that block the next level, as this node sees them. `more` is the number of further such members.'
        text:
          type: string
        brings:
          type: string
          description: '`brings` describes the features of the next level. It is empty if this build has no description.'
        asks:
          type: boolean
          description: '`asks` reports that the level is raised only at an operator''s request. `left_behind` lists the members that such a request does not wait for, because they have been offline for a month.'
        left_behind:
          type: array
          items:
            type: string
          description: '`asks` reports that the level is raised only at an operator''s request. `left_behind` lists the members that such a request does not wait for, because they have been offline for a month.'
    LevelWait:
      type: object
      description: A LevelWait is a member that is not yet known to support the next feature level.
      required: [id, reads]
      properties:
        id:
          type: string
        reads:
          type: integer
          description: '`reads` is the highest level that the member advertises, or 0 if it is unreachable. For a voter it may already be the next level; its signed confirmation is then still missing.'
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
      description: 'A LinkRate holds the measured rates of the link to one member: `up` to the member, and `down` from it. 0 means not measured.'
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
          description: by the machine's clock; 0 if unknown
        gap:
          type: boolean
    LogPage:
      type: object
      description: A LogPage is one page of a program's output.
      required: [name, lines]
      properties:
        name:
          type: string
          description: the component's name, or "Starling" for the daemon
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
        release:
          type: string
          description: '`release`, if not zero, limits the log file of `component` to the latest run of the release with this digest. A journal and the log of an older member are not limited.'
    MemberCounts:
      type: object
      description: MemberCounts counts the unrevoked members of the roster by their gossip state on this node. `unheard` counts the members with which this node has had no contact since it started.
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
        relayed:
          type: integer
          description: '`relayed` counts the members in `alive` that are online through relays.'
    MemberPackages:
      type: object
      description: MemberPackages compares a robot's system packages with those of its installed and its next releases.
      required: [schema, releases]
      properties:
        schema:
          type: string
          const: starling.member-packages/v1
        releases:
          type: array
          items:
            $ref: '#/components/schemas/ReleasePackages'
    MetricDay:
      type: object
      description: MetricDay summarises the last 24 hours of a metric, to seven significant digits.
      required: [count, min, median, max, hours]
      properties:
        count:
          type: integer
          format: int64
          description: the number of values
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
          description: '`hours` holds the median of each hour, oldest first. An hour without values is none.'
    MetricTrouble:
      type: object
      description: MetricTrouble is a breached threshold or a failing metric source. Its `name` stays the same while the problem lasts, so it can be used to identify the problem.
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
      description: MetricView holds the newest value of one metric, regardless of its age.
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
          description: present if it was requested and there are values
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
      description: MetricsView holds the metrics that a machine reports about itself. Times use the requester's clock. The daemon's built-in metrics are cpu_percent, memory_percent, disk_percent, disk_free_bytes, temperature_celsius, battery_percent and program_restarts. A metric is absent if the machine cannot measure it.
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
          description: sorted by name
        facts:
          type: object
          additionalProperties:
            type: string
          description: '`facts` holds system information that rarely changes: "system", "kernel", "drivers", "firmware", "hardware".'
        breached:
          type: array
          items:
            $ref: '#/components/schemas/MetricTrouble'
          description: '`breached` lists the thresholds that are currently breached, and `failing` the sources that produce no values.'
        failing:
          type: array
          items:
            $ref: '#/components/schemas/MetricTrouble'
          description: '`breached` lists the thresholds that are currently breached, and `failing` the sources that produce no values.'
    MirroredImage:
      type: object
      description: A MirroredImage is an image that a base station or a voting laptop keeps for the robots.
      required: [release, variant, bytes, progress_permille, needed]
      properties:
        release:
          $ref: '#/components/schemas/ReleaseName'
        variant:
          type: string
          description: '`variant` is empty, and `bytes` is 0, until the release''s document has been downloaded.'
        bytes:
          type: integer
          format: int64
          description: '`variant` is empty, and `bytes` is 0, until the release''s document has been downloaded.'
        progress_permille:
          type: integer
          description: 1000 if the image is complete and verified
        needed:
          type: boolean
          description: '`needed` reports that the release is active or rolling out, and that the variant matches a robot.'
        problem:
          type: string
          description: why the download has failed; it is retried
        disk_full:
          type: boolean
          description: '`disk_full` reports that the download has failed because the image does not fit on the disk.'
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
          description: its update lock is closed
        halted:
          type: boolean
        leaving:
          type: boolean
        reports:
          type: array
          items:
            $ref: '#/components/schemas/ReportView'
        targets:
          type: array
          items:
            $ref: '#/components/schemas/Target'
          description: '`targets` holds what a robot should run, by component. Older agents do not send it.'
        no_components:
          type: boolean
          description: '`no_components` reports that `reports` is empty because the member has no component to report on.'
        awaited_reports:
          type: array
          items:
            type: string
          description: '`awaited_reports` names the components that the robot had before its restart in the last minute, and on which it has not reported since. Whether it still has them is unknown.'
        goodbye:
          type: boolean
          description: '`goodbye` reports that an offline member announced its shutdown, to this node or to another.'
        relayed:
          type: boolean
          description: '`relayed` reports that the member is online through relays, because other members cannot connect to it or because its link is metered. Such a member is not chosen as a voter.'
        metered:
          type: boolean
          description: '`metered` reports that the member is online over a metered link.'
        lost_relays:
          type: array
          items:
            type: string
          description: '`lost_relays` names the relays whose failure separates the observing node from this member, which may still be running. They are the member''s last relays, or else those of the observing node.'
    NodeView:
      type: object
      description: A NodeView describes one member. `state` is its gossip state, or "unheard" if this node has had no contact with it since starting. Voters and operators' nodes receive the reports of all robots. On other nodes, `reports` is empty for every other member.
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
          description: its update lock is closed
        halted:
          type: boolean
        leaving:
          type: boolean
        reports:
          type: array
          items:
            $ref: '#/components/schemas/ReportView'
        targets:
          type: array
          items:
            $ref: '#/components/schemas/Target'
          description: '`targets` holds what a robot should run, by component. Older agents do not send it.'
        no_components:
          type: boolean
          description: '`no_components` reports that `reports` is empty because the member has no component to report on.'
        awaited_reports:
          type: array
          items:
            type: string
          description: '`awaited_reports` names the components that the robot had before its restart in the last minute, and on which it has not reported since. Whether it still has them is unknown.'
        goodbye:
          type: boolean
          description: '`goodbye` reports that an offline member announced its shutdown, to this node or to another.'
        relayed:
          type: boolean
          description: '`relayed` reports that the member is online through relays, because other members cannot connect to it or because its link is metered. Such a member is not chosen as a voter.'
        metered:
          type: boolean
          description: '`metered` reports that the member is online over a metered link.'
        lost_relays:
          type: array
          items:
            type: string
          description: '`lost_relays` names the relays whose failure separates the observing node from this member, which may still be running. They are the member''s last relays, or else those of the observing node.'
    Nodes:
      type: object
      description: Nodes lists all members of the roster as one node sees them.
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
          description: sorted by index
    OrderView:
      type: object
      description: An OrderView describes the newest order (the state signed by the voters) that the node has verified.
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
          description: the highest level that this build supports
        time:
          type: string
          format: date-time
          description: according to the leader's clock
        age_seconds:
          type: integer
          format: int64
        roster_before:
          type: string
          description: '`roster_before` is the digest of the order''s roster. It is present only while this node has a newer roster, derived from it, that the voters have not accepted yet. A further roster change must name it as the roster to replace.'
    Origin:
      type: object
      description: An Origin is a value of a variable and its source. It never holds the value of a secret.
      required: [source, value, secret]
      properties:
        source:
          type: string
          description: '`source` is a [Scope] as text, "release" or "robot.yaml".'
        value:
          type: string
        secret:
          type: boolean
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
      description: An OwnLink describes the link to another member.
      required: [member, round_trip_us, up, down]
      properties:
        member:
          type: string
        round_trip_us:
          type: integer
          format: int64
          description: 0 if unknown
        up:
          type: integer
          format: int64
          description: '`up` and `down` are the image transfer rates to and from that member over the last few seconds, in bytes per second.'
        down:
          type: integer
          format: int64
          description: '`up` and `down` are the image transfer rates to and from that member over the last few seconds, in bytes per second.'
    OwnProbe:
      type: object
      description: An OwnProbe is the latest result of a health probe.
      required: [name, result, age_seconds]
      properties:
        name:
          type: string
        result:
          type: string
          description: '"passes", "fails" or "not run"'
        text:
          type: string
          description: why it fails; sent only to requesters that may read the logs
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
          description: the running version, or empty if there is none
        phase:
          type: string
        lock:
          type: string
          description: '`lock` explains why the update lock is closed. It is empty if the lock is open.'
        probes:
          type: array
          items:
            $ref: '#/components/schemas/OwnProbe'
    OwnView:
      type: object
      description: 'An OwnView holds the details that only a member itself knows: its links, the pieces that it has, and its probe results.'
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
          description: when the response arrived, by the requester's clock
        links:
          type: array
          items:
            $ref: '#/components/schemas/OwnLink'
          description: '`links` lists peers that have recently responded to the member: first those with which it exchanges pieces, then the nearest.'
        hears:
          type: integer
          description: '`hears` is the number of other members that the member considers alive.'
        pieces:
          type: array
          items:
            $ref: '#/components/schemas/PiecesView'
          description: '`pieces` shows the current or most recent image download of each component.'
        programs:
          type: array
          items:
            $ref: '#/components/schemas/OwnProgram'
          description: '`programs` lists the member''s components.'
        free_bytes:
          type: integer
          format: int64
          description: '`free_bytes` and `disk_bytes` are the free and total space of the disk with the state directory. Both are 0 if unknown.'
        disk_bytes:
          type: integer
          format: int64
          description: '`free_bytes` and `disk_bytes` are the free and total space of the disk with the state directory. Both are 0 if unknown.'
        metrics:
          type: array
          items:
            $ref: '#/components/schemas/MetricView'
          description: '`metrics` holds the newest values, sorted by name.'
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
      description: A PackView shows how much a delta pack saves the robots of one variant.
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
          description: bytes of the image that the older image does not contain
        wire_bytes:
          type: integer
          format: int64
          description: the transfer size of the missing bytes as chunks
        fetch_bytes:
          type: integer
          format: int64
          description: the transfer size with the pack, including chunks that it does not cover
        text:
          type: string
    Package:
      type: object
      description: A Package is a Debian package, or a single library whose package is unknown.
      properties:
        name:
          type: string
          description: '`name` is empty if the package is unknown. `libraries` then has one entry.'
        version:
          type: string
          description: '`version` is the version on the reference machine. It is empty if that is unknown.'
        libraries:
          type: array
          items:
            type: string
          description: '`libraries` are the package''s shared libraries that the image links, such as "libproj.so.25".'
        constraints:
          type: array
          items:
            $ref: '#/components/schemas/PackageConstraint'
          description: '`constraints` must all hold on a robot.'
        listed:
          type: boolean
          description: '`listed` means that the release''s settings name the package, so its libraries cannot replace it.'
        optional:
          type: boolean
          description: '`optional` means that a robot need not have the package.'
        source:
          type: string
          description: '`source` is the source package, as in System.Sources. It is empty if that is unknown.'
    PackageConstraint:
      type: object
      description: A PackageConstraint limits the version of a package, as in Debian's Depends field.
      required: [relation, version]
      properties:
        relation:
          type: string
          description: <<, <=, =, >= or >>
        version:
          type: string
    PackageRecord:
      type: object
      description: A PackageRecord lists the system packages that the programs of one image link or declare.
      required: [format, packages]
      properties:
        format:
          type: integer
        distribution:
          type: string
          description: '`distribution` is the reference machine''s ID in os-release, such as "debian". It may be empty.'
        packages:
          type: array
          items:
            $ref: '#/components/schemas/Package'
        dirs:
          type: array
          items:
            type: string
          description: '`dirs` are patterns of the directories in which the programs find libraries, besides the loader''s own.'
        optional_names:
          type: array
          items:
            type: string
          description: '`optional_names` are the patterns from the release''s settings that have made packages optional.'
        release:
          type: string
          description: '`release` is the VERSION_ID of `distribution`, such as "12". It may be empty.'
        platform:
          type: string
          description: '`platform` is that of the image''s ELF files, such as "linux/arm64". A robot of another platform looks for libraries only by name, and ignores `symbols`.'
        symbols:
          type: array
          items:
            $ref: '#/components/schemas/SymbolVersion'
          description: '`symbols` are sorted, and include those of the C and C++ runtime, which `packages` omits.'
    PackageStatus:
      type: object
      description: A PackageStatus compares one package of a release with a machine.
      required: [name, state]
      properties:
        name:
          type: string
          description: of the package, or else of the library
        state:
          type: string
        installed:
          type: string
        tested:
          type: string
        needs:
          type: string
          description: '`needs` is the missing library or symbol version, or the violated constraint.'
        install:
          type: array
          items:
            type: string
          description: '`install` holds the arguments with which "apt install" removes the problem. It is empty if the package is unknown, or the machine has no dpkg.'
        unavailable:
          type: boolean
          description: '`unavailable` means that the machine''s package lists have no suitable version.'
    PackagesRequest:
      type: object
      description: A PackagesRequest selects robots, and the packages and libraries that they report.
      additionalProperties: false
      properties:
        robots:
          type: array
          items:
            type: string
        component:
          type: string
          description: whose LD_LIBRARY_PATH is searched
        record:
          $ref: '#/components/schemas/PackageRecord'
          description: '`record` lists the packages and libraries. If it is none, the record of `image` in this node''s store is used.'
        image:
          type: string
          description: '`record` lists the packages and libraries. If it is none, the record of `image` in this node''s store is used.'
        reference:
          type: boolean
          description: '`reference` requests all packages of a single robot, and the owners of the libraries.'
    PackagesResponse:
      type: object
      description: A PackagesResponse holds the record that was used, and the robots that responded.
      required: [schema, record, robots]
      properties:
        schema:
          type: string
          const: starling.packages/v1
        record:
          $ref: '#/components/schemas/PackageRecord'
        robots:
          type: object
          additionalProperties:
            $ref: '#/components/schemas/SystemPackages'
    Packs:
      type: object
      description: Packs lists the delta packs from one release to another, by variant of the newer release.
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
          description: '`making` is true if the packs are still being built. They are served when they are ready.'
    Peer:
      type: object
      description: A Peer is another robot, with the releases that it has announced. Any member of the swarm could forge them.
      required: [name, labels, responding]
      properties:
        name:
          type: string
        labels:
          type: object
          additionalProperties:
            type: string
        releases:
          type: object
          additionalProperties:
            type: string
          description: '`releases` maps each component to the version that it runs. It is absent while that is unknown.'
        responding:
          type: boolean
          description: '`responding` is false while the robot misses the probes of gossip, so that its releases may be outdated.'
    PeerFaults:
      type: object
      description: PeerFaults counts one peer's faults of one kind since the node started.
      required: [member, kind, count, last, text, out]
      properties:
        member:
          type: string
          description: '`member` is the peer''s name, or its address if it is not a member.'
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
          description: describes the last fault
        out:
          type: boolean
          description: '`out` reports that this node excludes the peer, which it does for some minutes after `last`.'
    PendingRollback:
      type: object
      description: A PendingRollback is a rollback that was signed without a quorum. Robots follow it, and the rest of the status includes its effect, but the voters have not recorded it yet.
      required: [release]
      properties:
        release:
          $ref: '#/components/schemas/ReleaseName'
        to:
          $ref: '#/components/schemas/ReleaseName'
        reason:
          type: string
    PiecesView:
      type: object
      description: A PiecesView shows which parts of an image a member has downloaded and verified.
      required: [component, version, pieces, parts]
      properties:
        component:
          type: string
        version:
          type: string
        pieces:
          type: integer
          description: the number of pieces in the whole image
        parts:
          type: string
          description: '`parts` divides the pieces into equal ranges and has one digit per range, from 0 (no pieces) to 9 (all pieces). During the download of a delta pack, its verified pieces count towards the pieces that it will produce, up to the digit 8.'
    PlanTransfer:
      type: object
      description: A PlanTransfer holds the transfer limits in the current rollout's plan. Rates are in bytes per second, and 0 means no limit.
      required: [rollout, release, max_up, max_down, max_peer, only_when, text]
      properties:
        rollout:
          type: integer
          format: int64
        release:
          type: string
          description: version of the release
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
          description: the limits as one sentence
    PowerRequest:
      type: object
      description: A PowerRequest declares whether the robots' power is cut routinely.
      additionalProperties: false
      properties:
        intermittent:
          type: boolean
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
        cause:
          $ref: '#/components/schemas/Cause'
          description: '`cause` identifies the error for programs, more precisely than `code`. Its code is "other" if there is no more precise one. Older agents omit it.'
    ProgramRequest:
      type: object
      description: A ProgramRequest stops, starts or restarts a component's program. A program that is a systemd unit can also be stopped and started with systemctl.
      additionalProperties: false
      properties:
        component:
          type: string
          description: may be empty if there is only one component
        action:
          type: string
          description: '"stop", "start" or "restart"'
    ProgramResult:
      type: object
      description: A ProgramResult is the result of a control.Command.
      required: [schema, node, component, action, outcome, text, next]
      properties:
        schema:
          type: string
          const: starling.program-result/v1
        node:
          type: string
        component:
          type: string
        action:
          type: string
          description: restart, stop, start, rollback, permit or release
        outcome:
          type: string
          description: done, refused or failed
        text:
          type: string
        next:
          type: string
          description: suggested next step; may be empty
    ProgramTicket:
      type: object
      description: A ProgramTicket lets an operator send one command to a robot within the next few seconds.
      required: [schema, component, ticket]
      properties:
        schema:
          type: string
          const: starling.program-ticket/v1
        component:
          type: string
        ticket:
          type: string
    ProgramVariables:
      type: object
      description: ProgramVariables lists the variables of one component's program. Values are escaped for display, and long values are shortened.
      required: [component, variables, notes]
      properties:
        component:
          type: string
        variables:
          type: array
          items:
            $ref: '#/components/schemas/Variable'
          description: sorted by name
        notes:
          type: array
          items:
            type: string
          description: '`notes` explain why the list is incomplete, or why the program does not use these values yet.'
    Quorum:
      type: object
      description: Quorum lists the voters, and reports whether this node can reach enough of them.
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
        fixed:
          type: boolean
          description: the operator has chosen the voters
        takes_turns:
          type: boolean
          description: '`takes_turns` reports that this laptop needs no quorum. It becomes the only voter of its development swarm with its next change, because the laptop that votes is offline.'
        text:
          type: string
          description: '`text` describes the quorum in one sentence. Without a quorum, it names the unreachable voters.'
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
      description: Reached is the result of contacting a member at a given address.
      required: [schema, address, alive, text]
      properties:
        schema:
          type: string
          const: starling.reached/v1
        address:
          type: string
        alive:
          type: integer
          description: the number of reachable members, including this one
        text:
          type: string
    ReleaseName:
      type: object
      description: A ReleaseName identifies a release.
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
    ReleasePackages:
      type: object
      description: ReleasePackages is the comparison for one release.
      required: [component, version, dpkg, packages]
      properties:
        component:
          type: string
        version:
          type: string
        dpkg:
          type: boolean
        packages:
          type: array
          items:
            $ref: '#/components/schemas/PackageStatus'
    ReleaseView:
      type: object
      description: A ReleaseView describes one release and its state in the swarm.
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
          description: a rollout of the release is in progress
        quarantined:
          type: boolean
        variants:
          type: array
          items:
            type: string
          description: empty if this node lacks the release document
        notes:
          type: string
        held:
          type: array
          items:
            type: string
          description: variants whose image this node serves
        in_use:
          type: string
          description: '`in_use` explains why robots may need the release, for example as a rollback target or for a pin.'
    Releases:
      type: object
      description: Releases lists the signed releases that this node knows.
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
          description: sorted by component, then by counter
        withdrawn:
          type: array
          items:
            $ref: '#/components/schemas/ReleaseName'
          description: '`withdrawn` lists the releases that the owners have withdrawn, oldest first.'
        signing:
          $ref: '#/components/schemas/SigningView'
          description: '`signing` is absent on older agents, and until the node has joined.'
    ReplaceRequest:
      type: object
      description: A ReplaceRequest holds the settings of the new computer's invite. Its fields have the same meaning as in InviteRequest.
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
      description: A Replacement is the result of replacing a member.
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
          description: '`revoked` is none if the member was already revoked.'
        withdrawn:
          type: array
          items:
            type: string
          description: '`withdrawn` lists the IDs of earlier, unused invites for this name.'
    ReportView:
      type: object
      description: A ReportView is a robot's latest health report for one component.
      required: [component, age_seconds, phase, progress_permille, result, healthy_seconds, crashes, probe_failures, order, held, leaving, program]
      properties:
        component:
          type: string
        age_seconds:
          type: integer
          format: int64
          description: time since the latest report
        running:
          $ref: '#/components/schemas/ReleaseName'
        release:
          $ref: '#/components/schemas/ReleaseName'
          description: the release that `phase` and `result` refer to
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
          description: the newest order that the robot has verified, such as "g1/42"
        held:
          type: boolean
        leaving:
          type: boolean
        exits:
          type: integer
          description: '`exits` counts those of the `crashes` that `running` had after its trial. Older robots do not report it.'
        cause:
          $ref: '#/components/schemas/Cause'
          description: '`cause` is `reason` as a code with fields. `stop_cause` is the same for a manual stop of the program. Older agents send neither.'
        stop_cause:
          $ref: '#/components/schemas/Cause'
          description: '`cause` is `reason` as a code with fields. `stop_cause` is the same for a manual stop of the program. Older agents send neither.'
        program:
          type: string
          description: '`program` is the state of the program of the release `running`, which is installed but may not be running. `program_cause` explains a failing or stopped program, if the cause is known. After a rollback it differs from `reason`, which is about the release that was rolled back.'
        program_cause:
          type: string
          description: '`program` is the state of the program of the release `running`, which is installed but may not be running. `program_cause` explains a failing or stopped program, if the cause is known. After a rollback it differs from `reason`, which is about the release that was rolled back.'
        shortened:
          type: boolean
          description: '`shortened` reports that `reason` or `program_cause` is incomplete, because this node could not fetch the full text from the robot.'
        modified:
          type: boolean
          description: '`modified` reports that files of the release `running` no longer match it. Older agents do not send it.'
        unlisted:
          type: boolean
          description: '`unlisted` reports that the observing node''s trust metadata lacks the release `running`. Older agents do not send it.'
        stale:
          type: boolean
          description: '`stale` reports that the robot is offline, so the report shows its last known state.'
        announced:
          type: boolean
          description: '`announced` reports that this is not a signed report, but the release that the robot announces to its peers. Only `component` and `running` are known.'
    RetryComponent:
      type: object
      description: A RetryComponent is the state of a retry of one component's active release.
      required: [component, state, accepted, release, phase, reason, next]
      properties:
        component:
          type: string
        state:
          type: string
          description: failed, updating, waiting, current or refused
        accepted:
          type: boolean
          description: this request has started a retry
        release:
          type: string
          description: the version that `state` refers to
        phase:
          type: string
          description: the phase of the robot's update
        reason:
          type: string
          description: the cause of a failure, a wait or a refusal
        next:
          type: string
          description: suggested next step; may be empty
    RetryRequest:
      type: object
      description: A RetryRequest makes a robot try the active release again.
      additionalProperties: false
      properties:
        component:
          type: string
          description: empty selects all components that have failed
    RetryStatus:
      type: object
      description: A RetryStatus lists the components of a robot, each with the state of a retry of its active release.
      required: [schema, node, components]
      properties:
        schema:
          type: string
          const: starling.retry/v1
        node:
          type: string
        components:
          type: array
          items:
            $ref: '#/components/schemas/RetryComponent'
    Revocation:
      type: object
      description: A Revocation is the result of revoking a member.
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
          description: epoch of the roster that revokes the member
        was_voter:
          type: boolean
        held:
          type: array
          items:
            $ref: '#/components/schemas/ReportView'
          description: the releases it was known to hold, to assess the exposure
        text:
          type: string
    RobotRoom:
      type: object
      description: RobotRoom is one robot's report of its disk space for a release.
      required: [id, lack_bytes, reserve_bytes]
      properties:
        id:
          type: string
        lack_bytes:
          type: integer
          format: int64
          description: '`lack_bytes` must be freed before the robot can download the release, and is 0 if there is enough space. `reserve_bytes` is the space that images may not use.'
        reserve_bytes:
          type: integer
          format: int64
          description: '`lack_bytes` must be freed before the robot can download the release, and is 0 if there is enough space. `reserve_bytes` is the space that images may not use.'
    RobotState:
      type: object
      description: A RobotState holds what a robot's program needs to know about its robot and its peers.
      required: [schema, tag, name, swarm, labels, releases, frozen, peers]
      properties:
        schema:
          type: string
          const: starling.robot/v1
        tag:
          type: string
          description: '`tag` changes with any other field.'
        name:
          type: string
        swarm:
          type: string
        labels:
          type: object
          additionalProperties:
            type: string
        releases:
          type: object
          additionalProperties:
            type: string
          description: '`releases` maps each component to the version that it runs.'
        frozen:
          type: boolean
        freeze_reason:
          type: string
        updates_waiting:
          type: array
          items:
            type: string
          description: '`updates_waiting` lists the components whose update lock keeps a release or new settings waiting.'
        peers:
          type: array
          items:
            $ref: '#/components/schemas/Peer'
          description: '`peers` lists the other robots that are online.'
    RollbackDelivery:
      type: object
      description: A RollbackDelivery lists the other members by whether they have received a rollback without a quorum.
      required: [schema, received, offline, too_old]
      properties:
        schema:
          type: string
          const: starling.rollback-delivery/v1
        received:
          type: array
          items:
            type: string
        offline:
          type: array
          items:
            type: string
          description: other members pass it on when these return
        too_old:
          type: array
          items:
            type: string
          description: these roll back only after the voters have recorded it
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
      description: RolloutCounts counts the robots of a rollout by state, as `seen_by` sees them. `heard` is the number of robots that have reported, and `oldest_seconds` is the age of the oldest of those reports. Voters and operators' nodes receive the reports of all robots; other nodes have only their own.
      required: [seen_by, robots, apart, heard, oldest_seconds, opened, open, committed, switching, fetching, failed, deferred, not_running, offline, unknown]
      properties:
        seen_by:
          type: string
        robots:
          type: integer
          description: robots in the roster
        apart:
          type: integer
          description: robots that the plan excludes; not counted by state
        heard:
          type: integer
        oldest_seconds:
          type: integer
          format: int64
        opened:
          type: integer
          description: robots in the current and earlier batches
        open:
          type: integer
          description: robots that may switch now
        committed:
          type: integer
        switching:
          type: integer
          description: armed, on trial or rolling back
        fetching:
          type: integer
          description: downloading, or ready to switch
        failed:
          type: integer
        deferred:
          type: integer
        not_running:
          type: integer
          description: '`not_running` counts the robots that have committed the release, but whose program is down, crash-looping or stopped. They are not counted as `committed`.'
        offline:
          type: integer
          description: '`offline` counts the robots among `committed` that are offline, so their last report may be outdated.'
        unknown:
          type: integer
          description: '`unknown` counts the robots from which `seen_by` has no report. They may be in any state.'
    RolloutDetail:
      type: object
      description: A RolloutDetail is one rollout with the events that this node recorded for it, oldest first.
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
          description: digest of the plan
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
        cause:
          $ref: '#/components/schemas/Cause'
          description: '`cause` is the reason as a code with fields. It names at most four robots. Older agents omit it.'
        text:
          type: string
          description: '`text` describes the state and its reason in one sentence.'
        open:
          type: array
          items:
            type: string
          description: names of the robots that may switch now
        opened:
          type: array
          items:
            type: string
          description: names of the robots in the current and earlier batches
        missing:
          type: array
          items:
            type: string
          description: '`missing` lists the robots that are still pending after the rollout has ended. They do not run the completed release yet, or still run the rolled-back release. It is absent when unknown: before the rollout ends, and on nodes that do not receive all robots'' reports.'
        updated:
          type: array
          items:
            type: string
          description: '`updated` names the robots that `counts`.Committed counts. Older agents omit it.'
        counts:
          $ref: '#/components/schemas/RolloutCounts'
          description: '`updated` names the robots that `counts`.Committed counts. Older agents omit it.'
        settings:
          $ref: '#/components/schemas/ReleaseName'
          description: '`settings` is the release of the fleet configuration that the rollout carries, and `settings_from` the one that it replaces. They are absent if there is none, or if the node lacks the plan.'
        settings_from:
          $ref: '#/components/schemas/ReleaseName'
          description: '`settings` is the release of the fleet configuration that the rollout carries, and `settings_from` the one that it replaces. They are absent if there is none, or if the node lacks the plan.'
        details:
          type: array
          items:
            type: string
          description: further sentences about its progress; most complete on a voter
        events:
          type: array
          items:
            $ref: '#/components/schemas/Event'
    RolloutView:
      type: object
      description: A RolloutView describes one rollout. For a past rollout that is known only from the node's history, `counts` is absent.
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
          description: digest of the plan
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
        cause:
          $ref: '#/components/schemas/Cause'
          description: '`cause` is the reason as a code with fields. It names at most four robots. Older agents omit it.'
        text:
          type: string
          description: '`text` describes the state and its reason in one sentence.'
        open:
          type: array
          items:
            type: string
          description: names of the robots that may switch now
        opened:
          type: array
          items:
            type: string
          description: names of the robots in the current and earlier batches
        missing:
          type: array
          items:
            type: string
          description: '`missing` lists the robots that are still pending after the rollout has ended. They do not run the completed release yet, or still run the rolled-back release. It is absent when unknown: before the rollout ends, and on nodes that do not receive all robots'' reports.'
        updated:
          type: array
          items:
            type: string
          description: '`updated` names the robots that `counts`.Committed counts. Older agents omit it.'
        counts:
          $ref: '#/components/schemas/RolloutCounts'
          description: '`updated` names the robots that `counts`.Committed counts. Older agents omit it.'
        settings:
          $ref: '#/components/schemas/ReleaseName'
          description: '`settings` is the release of the fleet configuration that the rollout carries, and `settings_from` the one that it replaces. They are absent if there is none, or if the node lacks the plan.'
        settings_from:
          $ref: '#/components/schemas/ReleaseName'
          description: '`settings` is the release of the fleet configuration that the rollout carries, and `settings_from` the one that it replaces. They are absent if there is none, or if the node lacks the plan.'
    Rollouts:
      type: object
      description: Rollouts lists the rollouts that this node knows, newest first.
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
          description: total number of rollouts, plus one for each re-bootstrap of the swarm
        rollouts:
          type: array
          items:
            $ref: '#/components/schemas/RolloutView'
        selections:
          type: array
          items:
            $ref: '#/components/schemas/SelectionView'
          description: '`selections` are the completed partial rollouts that are still in force, as far as the node knows.'
    Room:
      type: object
      description: Room shows which robots report enough disk space for a release.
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
          description: the robots that responded, in roster order
    RunsOn:
      type: object
      description: RunsOn counts the robots that run one release of a component.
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
      description: A Seed is an image that this node serves. The upload counters are kept in memory and are reset when the node restarts.
      required: [release, variant, image, bytes, sent_bytes, sent_ratio, since, takers, safe_to_leave]
      properties:
        release:
          $ref: '#/components/schemas/ReleaseName'
        variant:
          type: string
        image:
          type: string
          description: digest of the image's manifest
        bytes:
          type: integer
          format: int64
        sent_bytes:
          type: integer
          format: int64
        sent_ratio:
          type: number
          description: '`sent_bytes` divided by `bytes`'
        since:
          type: string
          format: date-time
          description: start of the period that `sent_bytes` and `sent_ratio` cover
        takers:
          type: integer
          description: members that are currently downloading from this node
        safe_to_leave:
          type: boolean
    SelectionView:
      type: object
      description: A SelectionView names the robots that a partial rollout has selected for a release. A robot runs the newest of its releases, and returns to the other one in a rollback.
      required: [release, robots]
      properties:
        release:
          $ref: '#/components/schemas/ReleaseName'
        robots:
          type: array
          items:
            type: string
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
          description: where other members reach this node; empty without a network
        operator:
          type: boolean
          description: this node signs rosters and admits robots
        voter:
          type: boolean
        leader:
          type: boolean
        relayed:
          type: boolean
          description: '`relayed` reports that this node takes part in the swarm through relays.'
        relays:
          type: array
          items:
            type: string
          description: '`relays` names this node''s relays. It may be empty for a moment while the node changes them.'
    SigningView:
      type: object
      description: A SigningView holds what a signer of trust metadata must know about the swarm.
      required: [level, selections_known, complete]
      properties:
        level:
          type: integer
          description: '`level` is the swarm''s feature level. Before the bootstrap, it is the level of this node.'
        older:
          type: array
          items:
            type: string
          description: '`older` lists the members that cannot verify a signature of a digest, and `unknown` those whose version this node does not know.'
        unknown:
          type: array
          items:
            type: string
          description: '`older` lists the members that cannot verify a signature of a digest, and `unknown` those whose version this node does not know.'
        keep:
          type: array
          items:
            type: string
          description: '`keep` lists the releases that robots run, are pinned to, or may roll back to.'
        targets:
          type: array
          items:
            type: string
          description: '`targets` lists the releases of partial and concurrent rollouts. It may be incomplete unless `selections_known` is true.'
        selections_known:
          type: boolean
          description: '`targets` lists the releases of partial and concurrent rollouts. It may be incomplete unless `selections_known` is true.'
        complete:
          type: boolean
          description: '`complete` is true if this node is up to date with a quorum, and has reports of all online robots.'
    Status:
      type: object
      description: Status is the state of a swarm as one node sees it. Ages are in seconds before `time`.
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
          description: '`warnings` lists the problems that need a person''s attention.'
        summary:
          type: string
          description: '`summary` describes the status in one line.'
        joined:
          type: boolean
          description: '`joined` is false until the node takes part in the swarm. Until then, `text` explains what the node is waiting for, and the fields that describe the swarm are empty.'
        text:
          type: string
          description: '`joined` is false until the node takes part in the swarm. Until then, `text` explains what the node is waiting for, and the fields that describe the swarm are empty.'
        not_joined:
          $ref: '#/components/schemas/Cause'
          description: the cause that `text` describes
        swarm:
          type: string
        trust_root:
          type: string
        self:
          $ref: '#/components/schemas/Self'
        order:
          $ref: '#/components/schemas/OrderView'
          description: absent until the swarm is bootstrapped
        feature_level:
          $ref: '#/components/schemas/LevelView'
          description: '`feature_level` is present only if this build supports a higher level than the swarm uses.'
        halted:
          type: boolean
        halt_reason:
          type: string
        alarm:
          type: string
        intermittent_power:
          type: boolean
          description: '`intermittent_power` is true if the robots'' power is cut routinely, so that a robot which stops reporting has probably been switched off.'
        development:
          type: boolean
          description: '`development` is true in a swarm for trying changes.'
        starting:
          type: boolean
          description: '`starting` is true in the first seconds of this node, when a member that it has not seen may well be online.'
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
          description: the most recently started rollout
        beside:
          type: array
          items:
            $ref: '#/components/schemas/RolloutView'
          description: '`beside` lists the concurrent rollouts of other components that this node knows.'
        pending_rollbacks:
          type: array
          items:
            $ref: '#/components/schemas/PendingRollback'
          description: '`pending_rollbacks` lists the rollbacks that the voters have not recorded yet, oldest first.'
        discarded:
          type: array
          items:
            $ref: '#/components/schemas/DiscardedDecision'
          description: '`discarded` lists the decisions that were lost when split histories joined.'
        outdated_since:
          type: string
          format: date-time
          description: '`outdated_since` is set on an operator''s node that reaches no member. Later changes are unknown to it.'
        waits:
          type: array
          items:
            $ref: '#/components/schemas/Wait'
          description: '`waits` lists what rollouts, rollbacks and robots that catch up are waiting for.'
        others:
          type: array
          items:
            $ref: '#/components/schemas/RunsOn'
          description: '`others` lists the releases that robots run although they are not active, according to the reports that this node has received.'
        adopted:
          type: integer
          description: robots that still run their program from before Starling
        here:
          type: array
          items:
            $ref: '#/components/schemas/ComponentView'
          description: this robot's components
        seeds:
          type: array
          items:
            $ref: '#/components/schemas/Seed'
          description: images that this node serves
        transfer:
          $ref: '#/components/schemas/Transfer'
          description: limits and rates of image transfers
        last_event:
          type: integer
          format: int64
          description: number of this node's newest event
        mirrored:
          type: array
          items:
            $ref: '#/components/schemas/MirroredImage'
          description: '`mirrored` lists the images that a base station keeps for the robots, most urgent first.'
        prometheus:
          type: string
          description: '`prometheus` is the URL of this node''s `prometheus` endpoint, if it has one.'
    StoreCheck:
      type: object
      description: A StoreCheck is the result of verifying all images of this node.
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
          description: the number of bytes read
        images:
          type: array
          items:
            $ref: '#/components/schemas/CheckedImage'
        text:
          type: string
    StoreView:
      type: object
      description: A StoreView lists the images that this node stores outside its slots, oldest first.
      required: [schema, free_bytes, disk_bytes, images]
      properties:
        schema:
          type: string
          const: starling.store/v1
        free_bytes:
          type: integer
          format: int64
          description: on the disk of the node's state directory
        disk_bytes:
          type: integer
          format: int64
        images:
          type: array
          items:
            $ref: '#/components/schemas/StoredImage'
    StoredImage:
      type: object
      description: A StoredImage is an image or delta pack that a node stores outside its slots.
      required: [image, releases, pack, bytes, since, served]
      properties:
        image:
          type: string
        releases:
          type: array
          items:
            type: string
          description: 'such as "app 1.2 mk1": each variant with this image, or the two releases of a pack'
        pack:
          type: boolean
        bytes:
          type: integer
          format: int64
          description: size on disk; data that images share counts for one of them
        since:
          type: string
          format: date-time
        served:
          type: boolean
        needed:
          type: string
          description: '`needed` explains why the image is needed. If it is empty, the image may be garbage collected.'
    Subject:
      type: object
      description: A Subject names the members that a warning is about.
      required: [robots]
      properties:
        robots:
          type: array
          items:
            type: string
        component:
          type: string
          description: absent if the warning is not about one component
    SwarmComponent:
      type: object
      description: A SwarmComponent holds the releases that the swarm has selected for one component.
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
    SymbolVersion:
      type: object
      description: A SymbolVersion is a version that a shared library must define, or the dynamic loader refuses a program.
      required: [library, version]
      properties:
        library:
          type: string
          description: '"libc.so.6"'
        version:
          type: string
          description: '"GLIBC_2.38"'
    SystemPackages:
      type: object
      description: A SystemPackages holds what one machine has of the packages and libraries of a Record.
      required: [dpkg]
      properties:
        dpkg:
          type: boolean
          description: '`dpkg` is false if the machine has no package database. Only its libraries are then known.'
        distribution:
          type: string
        versions:
          type: object
          additionalProperties:
            type: string
          description: '`versions` maps installed packages to their versions. That of a virtual package may be empty.'
        libraries:
          type: object
          additionalProperties:
            type: string
          description: '`libraries` maps the libraries that were found to their directories.'
        owners:
          type: object
          additionalProperties:
            type: string
          description: '`owners` maps libraries to their packages. Only a reference machine reports them.'
        release:
          type: string
          description: '`release` is the VERSION_ID of `distribution`.'
        sources:
          type: object
          additionalProperties:
            type: string
          description: '`sources` maps the packages of a reference machine to their source packages, such as "openssl", or "zlib@1:1.3-1" if the version differs. It omits packages that have the name and version of their source.'
        undefined:
          type: array
          items:
            $ref: '#/components/schemas/SymbolVersion'
          description: '`undefined` lists the Record.Symbols that this machine''s libraries lack.'
        offers:
          type: object
          additionalProperties:
            type: array
            items:
              type: string
          description: '`offers` maps packages to the versions that apt can install, newest first. It is empty if no package is lacking, or if apt has no package lists.'
    Target:
      type: object
      description: A Target is the release that the swarm assigns to one component of a robot. The observing node derives it with the rules that the robot applies, from its own state and the robot's last report.
      required: [component, rule]
      properties:
        component:
          type: string
        release:
          $ref: '#/components/schemas/ReleaseName'
          description: '`release` is absent if there is none that the robot may run. A rule such as "pinned" keeps the robot from it.'
        rule:
          type: string
          description: '`rule` is the code of the rule that has decided, such as "stays", "rollout", "catch_up" or "pinned".'
        pending:
          type: boolean
          description: '`pending` reports that the robot is not known to have reached its target. It is false if an open rollout has assigned the release, if the robot is pinned, and if the release has no variant for it.'
        tentative:
          type: boolean
          description: '`tentative` reports that the observing node may have missed a partial rollout of a newer release.'
    TicketRequest:
      type: object
      description: A TicketRequest requests the ticket for a remote restart, stop or start.
      additionalProperties: false
      properties:
        component:
          type: string
          description: may be empty if the robot has only one component
    Transfer:
      type: object
      description: Transfer describes the limits and rates of this machine's image transfers. Rates are in bytes per second, and a limit of 0 means no limit. Each limit is the lower of the configured limit and the limit in the current rollout's plan. `only_when` lists the configured conditions only.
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
          description: '`max_control` limits outgoing traffic other than images and documents.'
        now:
          type: integer
          format: int64
          description: '`now` is the current upload limit. `slowed` reports that it is reduced because queues on the link are growing. `floored` reports that it is reduced because the robot is conserving its resources.'
        slowed:
          type: boolean
          description: '`now` is the current upload limit. `slowed` reports that it is reduced because queues on the link are growing. `floored` reports that it is reduced because the robot is conserving its resources.'
        floored:
          type: boolean
          description: '`now` is the current upload limit. `slowed` reports that it is reduced because queues on the link are growing. `floored` reports that it is reduced because the robot is conserving its resources.'
        interfaces:
          type: array
          items:
            type: string
          description: empty means all interfaces
        only_when:
          type: array
          items:
            type: string
        plan:
          $ref: '#/components/schemas/PlanTransfer'
          description: '`plan` holds the additional limits from the current rollout''s plan. It is absent if the plan sets none, or if this node does not have the plan.'
        waits:
          type: string
          description: why downloads are paused
        congestion_control:
          $ref: '#/components/schemas/CongestionControl'
          description: '`congestion_control` is the TCP congestion control in use.'
        measured:
          type: array
          items:
            $ref: '#/components/schemas/LinkRate'
          description: '`measured` lists the rates that this node has measured on its links since it started.'
        faults:
          type: array
          items:
            $ref: '#/components/schemas/PeerFaults'
    TrustView:
      type: object
      description: A TrustView describes this node's trust metadata, and whether the swarm has the same version.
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
          description: the voters have this version too
    Variable:
      type: object
      description: A Variable describes one variable of a program.
      required: [name, origins, unsealed]
      properties:
        name:
          type: string
        origins:
          type: array
          items:
            $ref: '#/components/schemas/Origin'
          description: '`origins` starts with the source that wins, followed by those that it overrides.'
        unsealed:
          type: boolean
          description: '`unsealed` is set if the winning secret is not encrypted to the robot, so that the program lacks it.'
    Variables:
      type: object
      description: Variables lists the variables of a robot's programs and their sources, as the robot reports them.
      required: [schema, node, version, programs]
      properties:
        schema:
          type: string
          const: starling.variables/v1
        node:
          type: string
        version:
          type: string
          description: '`version` is the version of the fleet configuration that the robot has. It is empty if it has none.'
        programs:
          type: array
          items:
            $ref: '#/components/schemas/ProgramVariables'
    VariablesRequest:
      type: object
      description: A VariablesRequest names a robot. The request is a POST, which the socket's group may not send, because robot.yaml may hold passwords.
      additionalProperties: false
      properties:
        node:
          type: string
          description: empty selects this machine
    Voter:
      type: object
      description: A Voter describes one voting member.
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
    VotersChange:
      type: object
      description: A VotersChange is the result of a VotersRequest.
      required: [schema, voters, need, fixed, changed, offline, laptops, outdated, carried]
      properties:
        schema:
          type: string
          const: starling.voters-change/v1
        voters:
          type: array
          items:
            type: string
        need:
          type: integer
          description: the size of a quorum
        fixed:
          type: boolean
          description: false if Starling replaces the voters automatically
        changed:
          type: boolean
          description: '`changed` is false if the swarm already has these voters, with a quorum.'
        offline:
          type: array
          items:
            type: string
          description: '`offline`, `laptops` and `outdated` are the voters that are offline, that are operators'' nodes, and that run a version of Starling which does not know about fixed voters.'
        laptops:
          type: array
          items:
            type: string
          description: '`offline`, `laptops` and `outdated` are the voters that are offline, that are operators'' nodes, and that run a version of Starling which does not know about fixed voters.'
        outdated:
          type: array
          items:
            type: string
          description: '`offline`, `laptops` and `outdated` are the voters that are offline, that are operators'' nodes, and that run a version of Starling which does not know about fixed voters.'
        known_until:
          type: string
          format: date-time
          description: '`known_until` is set if no quorum of the previous voters is online. It is the time of the newest decision that this node could find. Any later decision is lost.'
        carried:
          type: boolean
          description: '`carried` is true if the new voters continue from the previous voters'' state. Otherwise the open rollouts end, and robots that have missed a partial rollout may not catch up with it.'
    VotersRequest:
      type: object
      description: A VotersRequest chooses the swarm's voters.
      additionalProperties: false
      properties:
        names:
          type: array
          items:
            type: string
          description: '`names` are the voters; "laptop" is this operator''s node. If it is empty, Starling chooses the voters, and replaces them automatically.'
        dry_run:
          type: boolean
          description: '`dry_run` returns the result without changing anything.'
    Wait:
      type: object
      description: A Wait describes what the update of a component is waiting for.
      required: [component, reason, until]
      properties:
        component:
          type: string
        reason:
          type: string
        until:
          type: string
          description: the condition that ends the wait
        ends:
          type: string
          format: date-time
          description: '`ends` is the expected end of the wait. It is absent if the end does not depend on time alone.'
    Warning:
      type: object
      description: A Warning is a problem that needs a person's attention.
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
          description: the recommended next step
        about:
          $ref: '#/components/schemas/Subject'
          description: '`about` is absent if the warning is about this node or the whole swarm, and on older agents.'
    Work:
      type: object
      description: A Work is a running operation that a client waits for, and whose duration depends on the size of an image.
      required: [kind, name, done_bytes, total_bytes]
      properties:
        kind:
          type: string
          description: '"import", "pack" or "verify"'
        name:
          type: string
          description: the file, or the releases, as in "1.4.2 to 1.5.0"; empty for verify
        done_bytes:
          type: integer
          format: int64
        total_bytes:
          type: integer
          format: int64
          description: 0 if not yet known
    Works:
      type: object
      description: Works lists the long operations that are running on this node.
      required: [schema, works]
      properties:
        schema:
          type: string
          const: starling.works/v1
        works:
          type: array
          items:
            $ref: '#/components/schemas/Work'
