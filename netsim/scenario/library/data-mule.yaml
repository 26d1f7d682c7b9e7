name: data-mule
about: Two groups are never in range of each other; one rover drives between them and relays the release, the swarm state and health reports.
seed: 43
duration: 45m
world: {routing: none, profile: mesh}
fleet:
  - {name: west, count: 4, radio: wifi-mesh, range: 120, place: {circle: {center: [0, 0], radius: 20}}}
  - {name: east, count: 4, radio: wifi-mesh, range: 120, place: {circle: {center: [600, 0], radius: 20}}}
  - name: mule
    radio: wifi-mesh
    range: 120
    place: {at: [0, 0]}
    mobility:
      waypoints:
        - {at: 6m, to: [0, 0]}
        - {at: 8m, to: [600, 0]}
        - {at: 14m, to: [600, 0]}
        - {at: 16m, to: [0, 0]}
        - {at: 22m, to: [0, 0]}
        - {at: 24m, to: [600, 0]}
        - {at: 30m, to: [600, 0]}
        - {at: 32m, to: [0, 0]}
operators: [{name: operator, radio: wifi-mesh, at: [10, 0]}]
releases:
  - {version: "1.0", size: 512KiB}
  - {version: "1.1", size: 512KiB, shared: 60%}
story:
  - {at: 4m, ship: {version: "1.1", waves: [50%, 100%], install_deadline: 60s, prefetch: all}}
expect: {active: "1.1", left_behind: 4, except: [same-members-at-last, newest-order-at-last]}
