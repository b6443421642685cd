from trac.env import Environment
from trac.ticket.model import Ticket
from trac.ticket.query import Query

site = Environment("site")
for summary, priority in [("Café is cold", "minor"), ("No café", "blocker"), ("No tea", "major")]:
    ticket = Ticket(site)
    ticket.populate({"summary": summary, "priority": priority, "status": "new", "milestone": "milestone1"})
    ticket.insert()
    ticket["owner"] = "ada"
    ticket.save_changes("bo", "Yours")
print([change[1:] for change in ticket.get_changelog()])
print([found["summary"] for found in Query.from_string(site, "summary~=CAF&order=priority").execute()])
