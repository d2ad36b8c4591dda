# The agent reads every *.hcl and *.json file in this directory. After a change, run:
#
#     praetor validate /etc/praetor && systemctl restart praetor

data_dir   = "/var/lib/praetor"
datacenter = "dc1"

# Run three or five agents per datacenter as servers. All others are clients.
#server           = true
#bootstrap_expect = 3

# The addresses of the servers.
#retry_join = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]

# The address at which other agents reach this one, if the machine has several.
#bind_addr = "{{ GetInterfaceIP \"eth0\" }}"

# The gossip encryption key, identical on all agents. Generate one with 'praetor
# keygen'.
#encrypt = "THE KEY"

# Serves the web UI at http://localhost:8500.
#ui_config { enabled = true }
