<?php
require getenv('APP_HOME') . '/usr/share/mediawiki/maintenance/CommandLineInc.php';

foreach ([
    'list=search&srsearch=leaves -beans&srwhat=text&srprop=size',
    'list=search&srsearch=roast*&srwhat=text&srprop=size',
    'list=search&srsearch="black leaves"&srwhat=text&srprop=size',
    'list=search&srsearch=coffee&srwhat=title&srprop=size',
    'list=allpages|allcategories&acprop=size',
    'list=prefixsearch&pssearch=Caf',
    'list=categorymembers&cmtitle=Category:Drinks',
    'list=backlinks&bltitle=Tea',
    'list=logevents&leprop=title|type|user',
    'list=usercontribs&ucuser=Admin&ucprop=title|sizediff',
    'list=querypage&qppage=Wantedpages',
    'list=allusers&auprop=groups|editcount',
    'prop=revisions|links|templates&titles=Tea&rvprop=size|content&rvslots=main&rvlimit=5',
] as $query) {
    $api = new ApiMain(new FauxRequest(wfCgiToArray("action=query&$query")));
    $api->execute();
    $result = $api->getResult()->getResultData(['query'], ['Strip' => 'all']);
    unset($result['querypage']['cachedtimestamp']);
    echo json_encode($result), "\n";
}
