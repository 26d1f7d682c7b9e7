name: drone-scatter
about: Drones fly randomly over a field, so links come and go all the time; the release still reaches them.
seed: 42
duration: 30m
world: {area: [500, 500], profile: mesh}
fleet:
  - name: drone
    count: 12
    model: quad
    radio: wifi-mesh
    place: {area: {from: [0, 0], to: [500, 500]}}
    mobility: {random_waypoint: {speed: 8, pause: 5s}}
base: {count: 1, radio: wifi-mesh, place: {at: [250, 250]}}
operators: [{name: operator, radio: wifi-mesh, at: [250, 240]}]
releases:
  - {version: "3.0", size: 512KiB}
  - {version: "3.1", size: 512KiB, shared: 70%}
story:
  - {after: joined, ship: {version: "3.1", waves: [30%, 100%], install_deadline: 3m, prefetch: all}}
faults:
  - {every: 4m, jitter: 1m, times: 3, pick: random 1, crash: {restart: 30s}}
expect: {active: "3.1", converge_within: 28m}
