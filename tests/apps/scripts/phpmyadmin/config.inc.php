<?php
$cfg['blowfish_secret'] = str_repeat('k', 32);
$cfg['Servers'][1] = ['auth_type' => 'cookie', 'host' => getenv('MYSQL_HOST'), 'port' => getenv('MYSQL_TCP_PORT')];
$cfg['TempDir'] = getenv('HOME') . '/tmp';
$cfg['VersionCheck'] = false;
// Nothing is sent, and PHP's warnings are shown in the page.
$cfg['SendErrorReports'] = 'ask';
$cfg['ShowGitRevision'] = false;
$cfg['PmaNoRelation_DisableWarning'] = true;
