name: nat-faults
about: Relays lose power, a site behind NAT loses its uplink, and robots join through a relay; the rollout still completes.
seed: 158
duration: 25m
to_the_end: true
world:
  nat_timeout: 2m
  sites:
    - {name: home, nat: true, rate: 20Mbit/s, round_trip: 30ms}
    - {name: depot, nat: true, rate: 10Mbit/s, round_trip: 40ms}
fleet:
  - {name: cart, count: 5}
  - {name: tug, count: 3, site: depot}
  - {name: rover, radio: lte, nat: true, metered: true}
  - {name: spare, radio: lte, nat: true, late: true}
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 2MiB}
story:
  - {at: 2m, invite: {groups: spare}}
  - {at: 4m, ship: {version: "1.1", waves: [50%, 100%], silence_deadline: 10m}}
  - {at: 17m, halt: inspection}
  - {at: 17m30s, clear: inspected}
faults:
  - {at: 1m, for: 18m, pick: operator, relocate: {site: home}}
  - {when: canary 1.1, for: 3m, uplink_down: {site: depot}}
  - {at: 5m, pick: rover, new_address: {}}
  - {at: 12m, pick: cart, spread: 2m, power_cut: {restart: 10s}}
expect: {active: "1.1", freeze_within: 5s}
