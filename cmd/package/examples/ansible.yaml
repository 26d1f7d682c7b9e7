# ansible-playbook -i INVENTORY ansible.yaml -e deb=starling_1.0.0_arm64.deb -e invite=invite.json
# Both lie beside this file, or have their whole paths. Add -e unit=nav.service where a unit drives the robots today.
- name: Robots have Starling, and are in the swarm
  hosts: all
  become: true
  gather_facts: false
  tasks:
    - name: The package is there
      ansible.builtin.copy: {src: "{{ deb }}", dest: /var/cache/apt/archives/starling.deb, mode: "0644"}
    - name: It is installed
      ansible.builtin.apt: {deb: /var/cache/apt/archives/starling.deb}
    - name: The robot has joined, or joins when the operator's node is reachable
      ansible.builtin.command:
        argv: [starling, join, "-", --service, --adopt, "{{ unit | default('none') }}"]
        stdin: "{{ lookup('file', invite) | string }}"
        creates: /var/lib/starling/membership
