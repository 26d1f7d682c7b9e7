name: rollback-to-a-refused-release
about: >
  The second operator rolls 1.1 back. The laptop does not know that, and ships 1.2 in the history that wins. The second
  operator's rollback of 1.2 then led the robots to 1.1, which her own node had blocked (refusal-lasts).
duration: 20m
until_stable: true
fleet: [{name: cart, count: 5}]
operators: [{name: laptop}, {name: second}]
releases: [{version: "1.0", size: 8KiB}, {version: "1.1", size: 8KiB}, {version: "1.2", size: 8KiB}]
story:
  - {at: 30s, by: laptop, ship: {version: "1.1", soak: 2s, min_healthy: 2s, waves: [100%]}}
  - {at: 90s, by: laptop, voters: {pick: laptop}}
  - {at: 2m, by: laptop, ship: {version: "1.2", soak: 2s, min_healthy: 2s, waves: [100%], install_deadline: 30s}}
  - {at: 3m, by: second, rollback: {reason: wrong}}
  - {at: 3m30s, leave: second}
  - {at: 6m, return: second}
  - {at: 6m30s, by: second, rollback: {reason: wrong}, timeout: 10s}
  - {at: 7m, by: second, rollback: {to: "1.0", reason: wrong}}
faults: [{at: 70s, for: 170s, partition: {groups: [laptop cart-5]}}]
expect: {active: "1.0"}
