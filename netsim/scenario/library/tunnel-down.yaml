name: tunnel-down
about: The tunnel between two sites is down for ten minutes during a rollout; no program stops, and the rollout completes afterwards.
seed: 153
duration: 1h
world:
  sites:
    - {name: north}
    - {name: south, rate: 5Mbit/s, round_trip: 80ms}
fleet:
  - {name: north, count: 6, site: north}
  - {name: south, count: 6, site: south}
operators: [{name: operator, site: north}]
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 4MiB}
story:
  - {after: joined + 30s, ship: {version: "1.1"}}
faults:
  - {when: wave 1.1, for: 10m, uplink_down: {site: south}}
expect: {active: "1.1", no_program_stops: true, converge_within: 30m}
