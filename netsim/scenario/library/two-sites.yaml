name: two-sites
about: Two sites of six robots are joined by a tunnel of 5 Mbit/s with a round trip of 80 ms, and the image crosses it about once.
seed: 152
duration: 20m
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
  - {version: "1.1", size: 16MiB}
story:
  - {after: joined + 30s, ship: {version: "1.1"}}
expect: {active: "1.1", link_copies: 1.15}
