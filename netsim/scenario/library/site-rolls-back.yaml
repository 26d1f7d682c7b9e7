name: site-rolls-back
about: A site gets three releases of its own and returns to the first of them twice, the second time without a quorum; one of its robots is off during the first rollback.
seed: 84
duration: 16m
fleet:
  - {name: north, count: 3, labels: {site: north}}
  - {name: south, count: 4, labels: {site: south}}
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 64KiB}
  - {version: "1.2", size: 64KiB}
  - {version: "1.3", size: 64KiB}
story:
  - {after: joined + 1m, ship: {version: "1.1", waves: [100%], only: site=north}}
  - {after: done 1.1 + 10s, ship: {version: "1.2", waves: [100%], only: site=north}}
  - {after: done 1.2 + 30s, rollback: {reason: drifts}}
  - {after: done 1.2 + 3m, ship: {version: "1.3", waves: [100%], only: site=north}}
  - {after: done 1.3 + 90s, rollback: {to: "1.1", reason: still drifts}}
faults:
  - {when: done 1.2 + 5s, pick: north-1, power_cut: {restart: 90s}}
  - {when: done 1.3 + 30s, pick: majority of voters, crash: {restart: 3m}}
expect: {active: "1.1", left_behind: 4, reverted: ["1.2", "1.3"]} # the southern robots keep 1.0
