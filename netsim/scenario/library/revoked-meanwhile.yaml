name: revoked-meanwhile
about: A robot is stolen and revoked while three others are unreachable; those three return with the old gossip key, and remain members of the swarm.
seed: 46
duration: 30m
fleet: [{name: cart, count: 9}]
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 256KiB}
story:
  - {after: joined + 2m, revoke: cart-1}
  - {after: joined + 18m, ship: {version: "1.1", install_deadline: 5m, waves: [100%]}}
faults:
  - {when: joined + 1m, for: 12m, partition: {groups: [3 of robots but voters cart-1]}}
expect: {active: "1.1", left_behind: 1}
