name: admission-after-key-changes
about: >
  A second operator admits a robot while the owner's laptop is closed. While no robot is on, the owner adds two keys and
  admits another robot. The merge dropped the first robot (admission-lasts).
duration: 15m
until_stable: true
world: {voters: {count: 1}}
fleet: [{name: cart, count: 1}, {name: early, count: 1, late: true}, {name: later, count: 1, late: true}]
operators: [{name: laptop}, {name: second}]
releases: [{version: "1.0", size: 8KiB}]
story:
  - {at: 30s, leave: laptop}
  - {at: 35s, by: second, invite: {groups: early}}
  - {at: 70s, leave: second}
  - {at: 80s, return: laptop}
  - {at: 110s, voters: {pick: laptop}}
  - {add_key: nightly}
  - {add_key: hotfix}
  - {invite: {groups: later}}
  - {at: 3m, return: second}
faults: [{at: 75s, for: 100s, pick: cart early, switch_off: {}}]
