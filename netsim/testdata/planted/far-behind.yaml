name: far-behind
about: A base machine is out of reach for a whole rollout, and then comes back.
duration: 8m
world: {profile: local}
fleet: [{name: cart, count: 6}]
base: {count: 1}
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 256KiB}
story:
  # Otherwise the base station becomes a voter on its return, and gets the state through Raft.
  - {after: joined, voters: {pick: 4 of cart}}
  - {after: joined + 15s, ship: {version: "1.1", install_deadline: 5m, soak: 5s, wave_soak: 1s, waves: [50%, 100%]}}
faults:
  - {when: joined + 15s, for: 4m, partition: {groups: [base]}}
to_the_end: true
